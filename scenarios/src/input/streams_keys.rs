//! The paths of the keys of streams that the commands treat specially. A third party's command is built without that
//! protection, so they cannot import the keys themselves.

use groundhog_sim::plan::{Key, Scenario};

macro_rules! paths {
    ($($name:ident = $path:literal;)*) => {
        $(pub const $name: &str = $path;)*

        #[cfg(all(test, feature = "builtin"))]
        const ALL: &[&str] = &[$($name),*];
    };
}

paths! {
    FLOOD_WAVES = "adversaries.flood_waves";
    HANDLER_STALLS = "handlers.stalls";
    SEND_BUFFER_BYTES = "links.send_buffer_bytes";
    BURSTS = "load.bursts";
    MAIL_ABSENCES = "mail.absences";
    MAIL_DRAIN_EVERY_MS = "mail.drain_every_ms";
    MAIL_LIFETIME_MS = "mail.lifetime_ms";
    MAIL_LOST_FOR_DAYS = "mail.lost_for_days";
    MAIL_LOST_PER_DAY = "mail.lost_per_day";
    MAILS = "mail.mails";
    MAIL_ORIGINS = "mail.origins";
    MAIL_RESETS = "mail.resets";
    MAIL_STALLS = "mail.stalls";
    MAIL_TAKE_AFTER_US = "mail.take_after_us";
    NEWCOMERS = "traffic.newcomers";
    RELAYS = "traffic.relays";
    RING_MAINTENANCE_MS = "ring.maintenance_ms";
    RING_SUCCESSORS = "ring.successors";
}

/// The key with this path, if the scenario's protection has it.
pub fn find(scenario: &Scenario, path: &str) -> Option<&'static Key> {
    scenario.protection.vocabulary().keys().find(|key| key.path == path)
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;

    #[test]
    fn each_path_is_a_key_of_streams() {
        let scenario = Scenario::new("streams", groundhog_streams::Streams.into(), 2);
        for path in ALL {
            assert!(find(&scenario, path).is_some(), "{path}");
        }
    }
}
