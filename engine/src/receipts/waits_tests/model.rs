//! A property test that applies random actions to the wait table, and compares it with a model that knows
//! only the current attempt of each send.

use super::{WINDOW, at_ms, begin, key, receipt_for};
use crate::bugs::Bugs;
use crate::receipts::waits::{ATTEMPTS, Due, Waits};
use proptest::prelude::*;
use std::collections::BTreeMap;

const CAPACITY: usize = 3;

/// A step of the property test. Each `u8` is a message.
#[derive(Clone, Copy, Debug)]
enum Action {
    Begin(u8),
    Receipt {
        message: u8,
        number: u32,
    },
    /// The send checks whether its attempt has timed out or its retry must start.
    Due(u8),
    Cancel(u8),
    AdvanceMs(u64),
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let message = 0..5u8;
    let action = prop_oneof![
        message.clone().prop_map(Action::Begin),
        (message.clone(), 1..5u32).prop_map(|(message, number)| Action::Receipt { message, number }),
        message.clone().prop_map(Action::Due),
        message.prop_map(Action::Cancel),
        (0..8_000u64).prop_map(Action::AdvanceMs),
    ];
    proptest::collection::vec(action, 0..200)
}

/// The table under test, and its model.
struct Checker {
    waits: Waits<u8>,
    /// The model: the current attempt number of each message that is being sent.
    attempts: BTreeMap<u8, u32>,
    now_ms: u64,
}

impl Checker {
    fn apply(&mut self, action: Action) {
        match action {
            Action::Begin(message) => self.begin_send(message),
            Action::Receipt { message, number } => self.deliver_receipt(message, number),
            Action::Due(message) => self.advance_if_due(message),
            Action::Cancel(message) => self.cancel(message),
            Action::AdvanceMs(ms) => self.now_ms += ms,
        }
        assert_eq!(self.waits.len(), self.attempts.len());
    }

    fn begin_send(&mut self, message: u8) {
        let may_begin = !self.attempts.contains_key(&message) && self.attempts.len() < CAPACITY;
        assert_eq!(begin(&mut self.waits, message, at_ms(self.now_ms)).is_ok(), may_begin);
        if may_begin {
            self.attempts.insert(message, 1);
        }
    }

    fn deliver_receipt(&mut self, message: u8, number: u32) {
        if let Some(notified) = self.waits.receipt(receipt_for(message, number), at_ms(self.now_ms)) {
            assert_eq!(notified, message);
            assert_eq!(self.attempts.remove(&message), Some(number), "only the current attempt counts");
        }
    }

    fn advance_if_due(&mut self, message: u8) {
        let now = at_ms(self.now_ms);
        match self.waits.due(key(message), now) {
            None => {}
            Some(Due::TimedOut { number, next: retry_at }) => {
                assert_eq!(self.attempts.get(&message), Some(&number));
                let is_last_attempt = number == ATTEMPTS.get();
                assert_eq!(retry_at.is_none(), is_last_attempt);
                if is_last_attempt {
                    self.attempts.remove(&message);
                }
            }
            Some(Due::Again(retry)) => {
                assert_eq!(retry.closes, now.plus(WINDOW));
                let previous_number = self.attempts.insert(message, retry.number);
                assert_eq!(previous_number, Some(retry.number - 1));
            }
        }
    }

    fn cancel(&mut self, message: u8) {
        let was_waiting = self.attempts.remove(&message).is_some();
        assert_eq!(self.waits.give_up(key(message)), was_waiting);
    }
}

proptest! {
    #[test]
    fn every_send_ends_once_and_attempts_follow_one_another(actions in actions()) {
        let waits = Waits::new(CAPACITY, ATTEMPTS, Bugs::NONE);
        let mut checker = Checker { waits, attempts: BTreeMap::new(), now_ms: 0 };
        for action in actions {
            checker.apply(action);
        }
    }
}
