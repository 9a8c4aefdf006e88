//! Example filters of each common design, with injectable bugs. [`Bug::None`] selects the correct behaviour.

use groundhog_filter::{Filter, Item};
use std::collections::VecDeque;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    // Bugs of `Mask`.
    ShiftsByTheFullWidth,
    EdgeOneTooLow,
    LosesTheHighest,
    FollowsLateItems,
    AcceptsBelowTheWindow,
    RefusesAllLateItems,
    MarksBeforeAuthentication,
    MovesBeforeAuthentication,
    KeepsItsWindowInANewEpoch,
    ResetsForAnOldEpoch,
    // Bugs of `Ring`.
    ClearsOneWordTooFew,
    UsesTheWordThatIsCleared,
    ClearsTheRemainderOfAJump,
    ClearsTheWordItIsIn,
    TruncatesTo32Bits,
    // Bugs of `Wrapping`.
    ComparesWithoutWrap,
    ClearsAtTheWrap,
    // Bugs in restarts.
    ForgetsAtRestart,
    ResumesAtTheSavedNumber,
    SkipsTwice,
    // Bugs of `Log` and `Bloom`.
    ForgetsWhenFull,
    ForgetsTheNewest,
    ClearsAllWhenFull,
    FullOneTooEarly,
    RemembersWhatItRefused,
    NeverForgets,
    ForgetsEarly,
    AcceptsExpired,
    TooFewBits,
}

/// A window of 64 numbers stored as the bits of one integer. Bit 0 is the highest number.
pub struct Mask {
    pub bug: Bug,
    epoch: u32,
    highest: Option<u64>,
    seen: u64,
}

impl Mask {
    pub fn new(bug: Bug) -> Self {
        Self { bug, epoch: 0, highest: None, seen: 0 }
    }

    fn judge(&mut self, number: u64) -> bool {
        let highest = match self.highest {
            Some(highest) => highest,
            None => {
                (self.highest, self.seen) = (Some(number), 1);
                return true;
            }
        };
        if number > highest {
            let jump = number - highest;
            self.seen = match u32::try_from(jump) {
                Ok(jump) if self.bug == Bug::ShiftsByTheFullWidth => self.seen.wrapping_shl(jump),
                Ok(jump) => self.seen.checked_shl(jump).unwrap_or(0),
                Err(_) => 0,
            };
            if self.bug == Bug::LosesTheHighest && jump < 64 {
                self.seen &= !(1 << jump);
            }
            self.seen |= 1;
            self.highest = Some(number);
            return true;
        }
        let below = highest - number;
        if below > 63 {
            let edge = if self.bug == Bug::EdgeOneTooLow { 64 } else { 63 };
            return below <= edge || self.bug == Bug::AcceptsBelowTheWindow;
        }
        if self.bug == Bug::RefusesAllLateItems || self.seen & 1 << below != 0 {
            return false;
        }
        self.seen |= 1 << below;
        if self.bug == Bug::FollowsLateItems {
            self.highest = Some(number);
        }
        true
    }
}

impl Filter for Mask {
    fn accepts(&mut self, item: &Item) -> bool {
        if !item.authentic {
            match self.bug {
                Bug::MarksBeforeAuthentication => drop(self.judge(item.number)),
                Bug::MovesBeforeAuthentication => self.highest = self.highest.max(Some(item.number)),
                _ => {}
            }
            return false;
        }
        if item.epoch < self.epoch && self.bug != Bug::ResetsForAnOldEpoch {
            return false;
        }
        if item.epoch != self.epoch && self.bug != Bug::KeepsItsWindowInANewEpoch {
            *self = Self { epoch: item.epoch, ..Self::new(self.bug) };
        }
        self.judge(item.number)
    }

    fn restart(&mut self) {
        if self.bug == Bug::ForgetsAtRestart {
            *self = Self::new(self.bug);
        }
    }
}

/// The ring of words from RFC 6479. A word is cleared when the window enters it.
pub struct Ring {
    bug: Bug,
    highest: u64,
    words: Vec<u64>,
}

impl Ring {
    /// Creates a ring of `words` words. Its window is one word smaller.
    pub fn new(bug: Bug, words: usize) -> Self {
        Self { bug, highest: 0, words: vec![0; words] }
    }

    pub fn accepts(&mut self, number: u64) -> bool {
        let words = self.words.len() as u64;
        let number = if self.bug == Bug::TruncatesTo32Bits { number & 0xffff_ffff } else { number };
        let window = if self.bug == Bug::UsesTheWordThatIsCleared { words * 64 } else { (words - 1) * 64 };
        let word = number / 64;
        if number > self.highest {
            let entered = word - self.highest / 64;
            let cleared = match self.bug {
                Bug::ClearsOneWordTooFew => entered.saturating_sub(1).min(words),
                Bug::ClearsTheRemainderOfAJump => entered % words,
                _ => entered.min(words),
            };
            let from = if self.bug == Bug::ClearsTheWordItIsIn { 0 } else { 1 };
            for above in from..=cleared {
                self.words[((self.highest / 64 + above) % words) as usize] = 0;
            }
            self.highest = number;
        } else if self.highest - number >= window {
            return false;
        }
        let word = &mut self.words[(word % words) as usize];
        let bit = 1 << (number % 64);
        let new = *word & bit == 0;
        *word |= bit;
        new
    }
}

/// A window of 64 over 16-bit numbers that wrap.
pub struct Wrapping {
    bug: Bug,
    highest: u16,
    seen: u64,
}

impl Wrapping {
    pub fn new(bug: Bug) -> Self {
        Self { bug, highest: 0, seen: 0 }
    }

    pub fn accepts(&mut self, number: u16) -> bool {
        let above = number.wrapping_sub(self.highest);
        let newer = if self.bug == Bug::ComparesWithoutWrap {
            number > self.highest
        } else {
            above != 0 && above < 1 << 15
        };
        if newer {
            if self.bug == Bug::ClearsAtTheWrap && number < self.highest {
                self.seen = 0;
            }
            self.seen = self.seen.checked_shl(above.into()).unwrap_or(0) | 1;
            self.highest = number;
            return true;
        }
        let below = self.highest.wrapping_sub(number);
        let new = below < 64 && self.seen & 1 << below == 0;
        if new {
            self.seen |= 1 << below;
        }
        new
    }
}

/// A strictly increasing counter that is saved every 16 numbers. A restart skips all numbers that may have
/// been accepted since the last save.
pub struct Saved {
    bug: Bug,
    next: u64,
    saved: u64,
}

impl Saved {
    pub const EVERY: u64 = 16;

    pub fn new(bug: Bug) -> Self {
        Self { bug, next: 0, saved: 0 }
    }
}

impl Filter for Saved {
    fn accepts(&mut self, item: &Item) -> bool {
        let new = item.number >= self.next;
        if new {
            self.next = item.number + 1;
            if self.next > self.saved + Self::EVERY {
                self.saved = self.next;
            }
        }
        new
    }

    fn restart(&mut self) {
        self.next = match self.bug {
            Bug::ResumesAtTheSavedNumber => self.saved,
            Bug::SkipsTwice => self.saved + 3 * Self::EVERY,
            _ => self.saved + Self::EVERY,
        };
        self.saved = self.next;
    }
}

/// A log of nonces with their expiry times, in eviction order.
pub struct Log {
    bug: Bug,
    room: usize,
    forgets_oldest: bool,
    refreshes_on_hit: bool,
    lifetime_ms: u64,
    known: VecDeque<([u8; 16], u64)>,
}

impl Log {
    pub fn refusing(bug: Bug, room: usize) -> Self {
        let known = VecDeque::new();
        Self { bug, room, forgets_oldest: false, refreshes_on_hit: false, lifetime_ms: u64::MAX, known }
    }

    pub fn first_in_first_out(bug: Bug, room: usize) -> Self {
        Self { forgets_oldest: true, ..Self::refusing(bug, room) }
    }

    pub fn least_recently_used(bug: Bug, room: usize) -> Self {
        Self { refreshes_on_hit: true, ..Self::first_in_first_out(bug, room) }
    }

    pub fn expiring(self, lifetime_ms: u64) -> Self {
        Self { lifetime_ms, ..self }
    }
}

impl Filter for Log {
    fn accepts(&mut self, item: &Item) -> bool {
        let expires_ms = item.issued_ms.saturating_add(self.lifetime_ms);
        if expires_ms <= item.now_ms && self.bug != Bug::AcceptsExpired {
            return false;
        }
        let forgotten_ms = if self.bug == Bug::ForgetsEarly { item.now_ms + 1_000 } else { item.now_ms };
        if self.bug != Bug::NeverForgets {
            self.known.retain(|(_, until_ms)| *until_ms > forgotten_ms);
        }
        let nonce = item.nonce();
        if let Some(index) = self.known.iter().position(|(known, _)| *known == nonce) {
            if self.refreshes_on_hit {
                let entry = self.known.remove(index).expect("the index is in range");
                self.known.push_back(entry);
            }
            return false;
        }
        let room = if self.bug == Bug::FullOneTooEarly { self.room - 1 } else { self.room };
        if self.known.len() >= room {
            match self.bug {
                Bug::ForgetsTheNewest => drop(self.known.pop_back()),
                Bug::ClearsAllWhenFull => self.known.clear(),
                _ if self.forgets_oldest || self.bug == Bug::ForgetsWhenFull => drop(self.known.pop_front()),
                _ => {
                    if self.bug == Bug::RemembersWhatItRefused {
                        self.known.push_back((nonce, expires_ms));
                    }
                    return false;
                }
            }
        }
        self.known.push_back((nonce, expires_ms));
        true
    }

    fn restart(&mut self) {
        if self.bug == Bug::ForgetsAtRestart {
            self.known.clear();
        }
    }
}

/// A Bloom filter with eight bits per item of capacity and three hashes.
pub struct Bloom {
    bits: Vec<bool>,
}

impl Bloom {
    pub fn new(bug: Bug, room: usize) -> Self {
        Self { bits: vec![false; if bug == Bug::TooFewBits { room * 2 } else { room * 8 }] }
    }

    pub fn accepts(&mut self, nonce: [u8; 24]) -> bool {
        let mut new = false;
        for hash in nonce.chunks(8) {
            let hash = u64::from_le_bytes(hash.try_into().expect("eight bytes"));
            let index = (hash % self.bits.len() as u64) as usize;
            new |= !std::mem::replace(&mut self.bits[index], true);
        }
        new
    }
}
