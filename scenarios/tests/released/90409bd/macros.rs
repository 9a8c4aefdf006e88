// Rustdoc does not describe what a macro accepts, so this client calls the exported macros.

struct Id([u8; 2]);
struct Flag(bool);
struct Count(u64);

groundhog_engine::encoded! {
    byte Flag: |flag| u8::from(flag.0);
    number Count: |count| count.0;
    bytes Id: |id| &id.0;
}

groundhog_engine::events! {
    /// An event.
    Event,
    /// Its kind.
    Kind;
    /// Without fields.
    Started = 200 "started";
    /// With a field.
    Counted = 201 "counted" { total: u64, };
}

groundhog_sim::section! {
    /// A section.
    WINDOW Window window {
        /// A plain key.
        bits = 64, 1..=4096;
        /// A key that counts faults.
        resets = 0, 0..=9 => "resets" x 3 "Window resets." with bits;
    }
}

const _: groundhog_sim::plan::Section = Window::SECTION;
const _: &[Kind] = Kind::ALL;
const _: &str = Event::Counted { total: 1 }.kind().word();
