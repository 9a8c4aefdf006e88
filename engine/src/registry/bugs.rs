//! The injected bugs of the registry.

crate::bugs::list! { BUILT_IN_PROTECTION "docs/registry.md";
    NoRegistry "no-registry" "No id is remembered: every delivery reaches the handler.";
    RegistryPerConnection "registry-per-connection" "Each connection has a registry of its own, because a copy of the registry begins empty.";
    NotAtomic "not-atomic" "The lookup and reservation of an id are not atomic, so concurrent deliveries both succeed.";
    ReservedAfterHandler "reserved-after-handler" "The check for duplicates ignores an id until its handler has finished, as if it were reserved only then.";
    ForgottenAtExpiry "forgotten-at-expiry" "An id is forgotten in the last second in which its message is valid.";
    ForgottenWithinTheSecond "forgotten-within-the-second" "Ids expire with millisecond precision, although messages stay valid to the end of their last second.";
    NeverMakesRoom "never-makes-room" "A full registry refuses new ids before it removes expired ones, so it stays full.";
    FullBeforeDuplicate "full-before-duplicate" "A full registry refuses a duplicate as full instead of already received.";
    EvictsOldest "evicts-oldest" "A full registry forgets the id that expires first, although its message is still valid.";
    ReservedBeforeAuthentication "reserved-before-authentication" "An id is reserved before authentication, so a forged copy blocks the real message.";
    ZeroIsUnlimited "zero-is-unlimited" "A limit of 0 entries is treated as unlimited instead of as the default.";
    NegativeIsUsual "negative-is-usual" "A negative limit is treated as the default instead of refusing every message.";
    CertificateBeforeDuplicate "certificate-before-duplicate" "A duplicate with an older certificate is refused as invalid, not as a duplicate.";
    LifetimeUnchecked "lifetime-unchecked" "Expired messages are accepted and their ids are removed immediately, so every copy is handled.";
    LateEndFreesNewer "late-end-frees-newer" "An id expires while its handler runs, and that handler later releases a newer reservation of the id.";
    PanicKeepsId "panic-keeps-id" "An id whose handler panicked stays reserved, even if the registry is configured to release rejected ids.";
    CertificateWithoutReservation "certificate-without-reservation" "A refused message advances the certificate counter, so valid messages with the previous certificate are refused.";
    LifetimeCheckedOnce "lifetime-checked-once" "The lifetime is checked only before authentication, which may last longer than the message is valid.";
    ForgottenAtOnce "forgotten-at-once" "An id is forgotten as soon as the wall clock shows it as expired, so a short clock error causes refusals after it has ended.";
}
