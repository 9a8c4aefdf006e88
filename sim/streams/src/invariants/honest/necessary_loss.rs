//! The losses that the design of streams cannot avoid. Each is a fact about the lost message itself.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NecessaryLoss {
    /// Its node crashed during its admission or its take, which may have become durable.
    Crash,
    /// Its admission or its take failed with a batch that had reached the disk, where a later boot may have found it.
    FailedBatch,
    /// The caller gave up on its admission or its take, which the engine carries out anyway, or on the passes before the
    /// one in which it was overtaken.
    Cancelled,
    /// It was admitted, and the application had no room for it.
    MailboxFull,
    /// Its holder admitted it, and had no room to store it.
    CarrierFull,
    /// It expired as mail, or one of its proofs was not valid by its holder's clock.
    Expired,
    /// Newer mail for its inbox evicted it from every carrier.
    Evicted,
    /// A fault removed it from every carrier.
    LostByCarriers,
    /// The network or its sender let a whole window overtake it.
    Overtaken,
    /// A whole window overtook it while a limit or a failing disk kept it waiting as mail.
    NoRoom,
    /// It was held ahead of the clock, and a drain pass gave it up for more mail that was due.
    Outnumbered,
    /// A fault made its sender sign the sequence twice.
    ReusedSequence,
}

impl NecessaryLoss {
    pub const fn id(self) -> &'static str {
        match self {
            Self::Crash => "crash-before-dispatch",
            Self::FailedBatch => "failed-batch-landed",
            Self::Cancelled => "cancelled-caller",
            Self::MailboxFull => "mailbox-full",
            Self::CarrierFull => "carrier-full",
            Self::Expired => "expired",
            Self::Evicted => "evicted",
            Self::LostByCarriers => "lost-at-carriers",
            Self::Overtaken => "overtaken",
            Self::NoRoom => "overtaken-without-room",
            Self::Outnumbered => "outnumbered",
            Self::ReusedSequence => "reused-sequence",
        }
    }
}
