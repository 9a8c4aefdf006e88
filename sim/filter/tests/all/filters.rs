//! Example filters of each common design, with injectable bugs. [`Bug::None`] selects the correct behaviour.

use groundhog_filter::{Filter, Item};
use std::collections::VecDeque;

/// A bug that one of the filters below can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    // Bugs of `BitmaskWindow`.
    /// A jump of 64 or more wraps the shift instead of clearing the mask.
    ShiftsByTheFullWidth,
    /// Accepts the number just below the window, for which it has no bit.
    EdgeOneTooLow,
    /// A jump clears the bit of the previous highest number.
    LosesTheHighest,
    /// A late item becomes the highest number.
    FollowsLateItems,
    AcceptsBelowTheWindow,
    RefusesAllLateItems,
    /// Records a forged item as seen.
    MarksBeforeAuthentication,
    /// A forged item raises the highest number.
    MovesBeforeAuthentication,
    KeepsItsWindowInANewEpoch,
    ResetsForAnOldEpoch,
    // Bugs of `RingWindow`.
    ClearsOneWordTooFew,
    /// Counts the spare word as part of the window.
    UsesTheWordThatIsCleared,
    /// Clears the jump's words modulo the ring size, so a jump around the whole ring clears none.
    ClearsTheRemainderOfAJump,
    /// Also clears the word of the previous highest number.
    ClearsTheWordItIsIn,
    TruncatesTo32Bits,
    // Bugs of `WrappingWindow`.
    ComparesWithoutWrap,
    ClearsAtTheWrap,
    // Bugs in restarts.
    ForgetsAtRestart,
    /// Does not skip the numbers that may have been accepted since the last save.
    ResumesAtTheSavedNumber,
    /// Skips two save intervals more than it needs to.
    SkipsTwice,
    // Bugs of `Log` and `Bloom`.
    ForgetsWhenFull,
    ForgetsTheNewest,
    ClearsAllWhenFull,
    FullOneTooEarly,
    RemembersWhatItRefused,
    NeverForgets,
    /// Drops each entry one second before it expires.
    ForgetsEarly,
    AcceptsExpired,
    TooFewBits,
}

/// A window of 64 numbers. Bit `i` of `seen` is set if the number `i` below the highest has been accepted.
pub struct BitmaskWindow {
    pub bug: Bug,
    epoch: u32,
    highest: Option<u64>,
    seen: u64,
}

impl BitmaskWindow {
    pub fn new(bug: Bug) -> Self {
        Self { bug, epoch: 0, highest: None, seen: 0 }
    }

    /// Returns whether the number is accepted, and updates the window.
    fn check_and_record(&mut self, number: u64) -> bool {
        let highest = match self.highest {
            Some(highest) => highest,
            None => {
                self.highest = Some(number);
                self.seen = 1;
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
        let lag = highest - number;
        if lag > 63 {
            let max_lag = if self.bug == Bug::EdgeOneTooLow { 64 } else { 63 };
            return lag <= max_lag || self.bug == Bug::AcceptsBelowTheWindow;
        }
        if self.bug == Bug::RefusesAllLateItems || self.seen & (1 << lag) != 0 {
            return false;
        }
        self.seen |= 1 << lag;
        if self.bug == Bug::FollowsLateItems {
            self.highest = Some(number);
        }
        true
    }
}

impl Filter for BitmaskWindow {
    fn accepts(&mut self, item: &Item) -> bool {
        if !item.authentic {
            match self.bug {
                Bug::MarksBeforeAuthentication => drop(self.check_and_record(item.number)),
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
        self.check_and_record(item.number)
    }

    fn restart(&mut self) {
        if self.bug == Bug::ForgetsAtRestart {
            *self = Self::new(self.bug);
        }
    }
}

/// The ring of words from RFC 6479. A word is cleared when the window enters it.
pub struct RingWindow {
    bug: Bug,
    highest: u64,
    words: Vec<u64>,
}

impl RingWindow {
    /// Creates a ring of `words` words. Its window is one word smaller.
    pub fn new(bug: Bug, words: usize) -> Self {
        Self { bug, highest: 0, words: vec![0; words] }
    }

    pub fn accepts(&mut self, number: u64) -> bool {
        let word_count = self.words.len() as u64;
        let number = if self.bug == Bug::TruncatesTo32Bits { number & 0xffff_ffff } else { number };
        let window =
            if self.bug == Bug::UsesTheWordThatIsCleared { word_count * 64 } else { (word_count - 1) * 64 };
        let word = number / 64;
        if number > self.highest {
            let words_entered = word - self.highest / 64;
            let words_cleared = match self.bug {
                Bug::ClearsOneWordTooFew => words_entered.saturating_sub(1).min(word_count),
                Bug::ClearsTheRemainderOfAJump => words_entered % word_count,
                _ => words_entered.min(word_count),
            };
            let first_cleared = if self.bug == Bug::ClearsTheWordItIsIn { 0 } else { 1 };
            for distance in first_cleared..=words_cleared {
                let index = (self.highest / 64 + distance) % word_count;
                self.words[index as usize] = 0;
            }
            self.highest = number;
        } else if self.highest - number >= window {
            return false;
        }
        let word = &mut self.words[(word % word_count) as usize];
        let bit = 1 << (number % 64);
        let is_new = *word & bit == 0;
        *word |= bit;
        is_new
    }
}

/// A window of 64 over 16-bit numbers that wrap. Bit `i` of `seen` represents the number `i` below the
/// highest.
pub struct WrappingWindow {
    bug: Bug,
    highest: u16,
    seen: u64,
}

impl WrappingWindow {
    pub fn new(bug: Bug) -> Self {
        Self { bug, highest: 0, seen: 0 }
    }

    pub fn accepts(&mut self, number: u16) -> bool {
        let distance = number.wrapping_sub(self.highest);
        let is_newer = if self.bug == Bug::ComparesWithoutWrap {
            number > self.highest
        } else {
            // A number is newer if it is less than half of the range ahead.
            distance != 0 && distance < 1 << 15
        };
        if is_newer {
            if self.bug == Bug::ClearsAtTheWrap && number < self.highest {
                self.seen = 0;
            }
            self.seen = self.seen.checked_shl(distance.into()).unwrap_or(0) | 1;
            self.highest = number;
            return true;
        }
        let lag = self.highest.wrapping_sub(number);
        let is_new = lag < 64 && self.seen & (1 << lag) == 0;
        if is_new {
            self.seen |= 1 << lag;
        }
        is_new
    }
}

/// A strictly increasing counter that is saved every 16 numbers. A restart skips all numbers that may have
/// been accepted since the last save.
pub struct SavedCounter {
    bug: Bug,
    /// The lowest number that is still accepted.
    next: u64,
    /// The value of `next` that survives a restart.
    saved: u64,
}

impl SavedCounter {
    pub const SAVE_INTERVAL: u64 = 16;

    pub fn new(bug: Bug) -> Self {
        Self { bug, next: 0, saved: 0 }
    }
}

impl Filter for SavedCounter {
    fn accepts(&mut self, item: &Item) -> bool {
        let is_new = item.number >= self.next;
        if is_new {
            self.next = item.number + 1;
            if self.next > self.saved + Self::SAVE_INTERVAL {
                self.saved = self.next;
            }
        }
        is_new
    }

    fn restart(&mut self) {
        self.next = match self.bug {
            Bug::ResumesAtTheSavedNumber => self.saved,
            Bug::SkipsTwice => self.saved + 3 * Self::SAVE_INTERVAL,
            _ => self.saved + Self::SAVE_INTERVAL,
        };
        self.saved = self.next;
    }
}

/// A log of nonces with their expiry times, in eviction order.
pub struct Log {
    bug: Bug,
    capacity: usize,
    evicts_oldest: bool,
    refreshes_on_hit: bool,
    lifetime_ms: u64,
    entries: VecDeque<LogEntry>,
}

struct LogEntry {
    nonce: [u8; 16],
    expires_ms: u64,
}

impl Log {
    /// A log that refuses new items when it is full.
    pub fn refusing(bug: Bug, capacity: usize) -> Self {
        let entries = VecDeque::new();
        Self { bug, capacity, evicts_oldest: false, refreshes_on_hit: false, lifetime_ms: u64::MAX, entries }
    }

    pub fn first_in_first_out(bug: Bug, capacity: usize) -> Self {
        Self { evicts_oldest: true, ..Self::refusing(bug, capacity) }
    }

    pub fn least_recently_used(bug: Bug, capacity: usize) -> Self {
        Self { refreshes_on_hit: true, ..Self::first_in_first_out(bug, capacity) }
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
        let purge_until_ms = if self.bug == Bug::ForgetsEarly { item.now_ms + 1_000 } else { item.now_ms };
        if self.bug != Bug::NeverForgets {
            self.entries.retain(|entry| entry.expires_ms > purge_until_ms);
        }
        let nonce = item.nonce();
        if let Some(index) = self.entries.iter().position(|entry| entry.nonce == nonce) {
            if self.refreshes_on_hit {
                let entry = self.entries.remove(index).expect("the index is in range");
                self.entries.push_back(entry);
            }
            return false;
        }
        let capacity = if self.bug == Bug::FullOneTooEarly { self.capacity - 1 } else { self.capacity };
        if self.entries.len() >= capacity {
            match self.bug {
                Bug::ForgetsTheNewest => drop(self.entries.pop_back()),
                Bug::ClearsAllWhenFull => self.entries.clear(),
                _ if self.evicts_oldest || self.bug == Bug::ForgetsWhenFull => drop(self.entries.pop_front()),
                _ => {
                    if self.bug == Bug::RemembersWhatItRefused {
                        self.entries.push_back(LogEntry { nonce, expires_ms });
                    }
                    return false;
                }
            }
        }
        self.entries.push_back(LogEntry { nonce, expires_ms });
        true
    }

    fn restart(&mut self) {
        if self.bug == Bug::ForgetsAtRestart {
            self.entries.clear();
        }
    }
}

/// A Bloom filter with eight bits per item of capacity and three hashes.
pub struct Bloom {
    bits: Vec<bool>,
}

impl Bloom {
    pub fn new(bug: Bug, capacity: usize) -> Self {
        let bits_per_item = if bug == Bug::TooFewBits { 2 } else { 8 };
        Self { bits: vec![false; capacity * bits_per_item] }
    }

    /// Uses the three 8-byte parts of the nonce as its hashes. An item is new if any of its bits was clear.
    pub fn accepts(&mut self, nonce: [u8; 24]) -> bool {
        let mut is_new = false;
        for hash in nonce.chunks(8) {
            let hash = u64::from_le_bytes(hash.try_into().expect("eight bytes"));
            let index = (hash % self.bits.len() as u64) as usize;
            is_new |= !std::mem::replace(&mut self.bits[index], true);
        }
        is_new
    }
}
