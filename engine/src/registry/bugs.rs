//! The injected bugs of the registry.

crate::bugs::list! { OWN "docs/registry.md";
    NoRegistry "no-registry" "No id is remembered: every delivery reaches the handler.";
    RegistryPerConnection "registry-per-connection" "Each connection has a registry of its own, because a copy of the registry begins empty.";
    NotAtomic "not-atomic" "An id is looked up and reserved in two steps, and another delivery may come between them.";
    ReservedAfterHandler "reserved-after-handler" "An id is reserved once its handler has ended, not before it begins.";
    ForgottenAtExpiry "forgotten-at-expiry" "An id is forgotten in the last second in which its message is valid.";
    ForgottenWithinTheSecond "forgotten-within-the-second" "An id is forgotten by the millisecond, although messages are valid by whole seconds.";
    NeverMakesRoom "never-makes-room" "A full registry refuses new ids before it looks for expired ones, and stays full for ever.";
    FullBeforeDuplicate "full-before-duplicate" "A full registry says that it is full even to a duplicate.";
    EvictsOldest "evicts-oldest" "A full registry forgets the id that expires first, although its message is still valid.";
    ReservedBeforeAuthentication "reserved-before-authentication" "An id is reserved before its message is authenticated, so a forged copy takes the place of the real one.";
    ZeroIsUnlimited "zero-is-unlimited" "A limit of 0 entries means no limit, not the usual one.";
    NegativeIsUsual "negative-is-usual" "A limit below 0 means the usual one, and messages are handled that the operator wants refused.";
    CertificateBeforeDuplicate "certificate-before-duplicate" "A duplicate with an older certificate is refused as invalid, not as a duplicate.";
    LifetimeUnchecked "lifetime-unchecked" "Expired messages are let in, and their ids are forgotten at once: every copy is handled.";
    LateEndFreesNewer "late-end-frees-newer" "An expired id is forgotten while its handler runs, and the end of that handler frees whoever reserved it next.";
    PanicKeepsId "panic-keeps-id" "An id whose handler panicked stays reserved, even where a rejected one is released.";
    CertificateWithoutReservation "certificate-without-reservation" "The certificate of a refused message counts as seen, and an honest message with the one before it is refused.";
    LifetimeCheckedOnce "lifetime-checked-once" "The lifetime is checked only before authentication, which may last longer than the message is valid.";
}
