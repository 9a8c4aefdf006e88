use groundhog_filter::{Item, Promise, check};

#[test]
fn each_packet_is_accepted_once() {
    check(Promise::window(64), || {
        let mut window = ReplayWindow::default();
        move |item: &Item| window.accepts(item.number)
    });
}

// README.md shows everything above this line, and the failure that it reports if `has_bug` is set.

/// A window of 64 numbers.
#[derive(Default)]
struct ReplayWindow {
    /// One above the highest accepted number.
    next: u64,
    /// Bit `i` is set if the number `i` below the highest has been accepted.
    seen: u64,
    /// Makes a jump of exactly 64 keep the old bits, because a shift by 64 wraps to a shift by 0.
    has_bug: bool,
}

impl ReplayWindow {
    fn accepts(&mut self, number: u64) -> bool {
        if number >= self.next {
            let jump = number + 1 - self.next;
            let still_inside = if self.has_bug { jump <= 64 } else { jump < 64 };
            self.seen = if still_inside { self.seen.wrapping_shl(jump as u32) } else { 0 };
            self.next = number + 1;
        }
        let lag = self.next - 1 - number;
        let is_new = lag < 64 && (self.seen >> lag) & 1 == 0;
        self.seen |= u64::from(is_new) << (lag % 64);
        is_new
    }
}

#[test]
fn the_readme_shows_this_test_and_its_failure() {
    let readme = include_str!("../README.md");
    let test = include_str!("readme.rs").split("\n// README.md").next().unwrap();
    assert!(readme.contains(&format!("```rust\n{test}```")), "the test in README.md differs from this one");

    let result = std::panic::catch_unwind(|| {
        check(Promise::window(64), || {
            let mut window = ReplayWindow { has_bug: true, ..ReplayWindow::default() };
            move |item: &Item| window.accepts(item.number)
        });
    });
    let text = *result.unwrap_err().downcast::<String>().unwrap();
    assert!(readme.contains(&format!("```text\n{text}```")), "README.md does not show this:\n{text}");
}
