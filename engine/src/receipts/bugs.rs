//! The injected bugs of receipts.

crate::bugs::list! { OWN "docs/receipts.md";
    ReceiptAfterHandler "receipt-after-handler" "The receipt is sent after the handler has ended, so a slow handler looks like a loss and is given its work again.";
    ReceiptBeforeRecord "receipt-before-record" "The receipt is sent before the message is recorded, so a copy that comes in between is handled too.";
    SeenWithoutAttempt "seen-without-attempt" "The seen table does not tell attempts apart, so a message that is sent again is answered and never handled.";
    SeenWithoutSender "seen-without-sender" "The seen table does not tell senders apart, so one device's message hides another's with the same identifier.";
    DuplicateNotAnswered "duplicate-not-answered" "A copy of an attempt that was recorded before is dropped without a receipt.";
    SeenForgetsByFirstSight "seen-forgets-by-first-sight" "The seen table forgets what it recorded first, even if copies of it keep coming.";
    FullWaitsEvict "full-waits-evict" "When too many sends wait for receipts, a new one takes the place of the oldest, which is never told.";
    FullWaitsBlock "full-waits-block" "When too many sends wait for receipts, a new one waits for a place instead of being refused.";
    DeferredSendsReceipt "deferred-sends-receipt" "A message that was held until its sender was introduced is answered a second time, when nobody waits any more.";
    ReceiptMatchedByMessage "receipt-matched-by-message" "A receipt closes the wait of its message, whichever attempt it is for.";
    NoJitter "no-jitter" "Attempts follow each other after fixed delays, so devices that retry at once go on doing so.";
    UnboundedRetries "unbounded-retries" "A message without a receipt is sent again for ever.";
    DroppedMessageAnswered "dropped-message-answered" "A message that is dropped before it is recorded gets a receipt all the same.";
    IntroductionNeedsTrust "introduction-needs-trust" "An introduction must prove who it is from before it is answered, which it cannot on first contact.";
    SentReportedAsProven "sent-reported-as-proven" "A device that cannot read receipts reports that a message arrived as soon as its bytes are away.";
    GiveUpNotCounted "give-up-not-counted" "A message that is given up after its receipt was sent is not counted.";
    WaitKeptAfterTimeout "wait-kept-after-timeout" "A send that timed out keeps its place, until no other can begin.";
    LateReceiptCounts "late-receipt-counts" "A receipt that comes after its window has closed still ends the wait, so that one attempt both times out and is acknowledged.";
}
