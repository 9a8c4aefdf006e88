//! The injected bugs of the receipt protocol.

crate::bugs::list! { BUILT_IN_PROTECTION "docs/receipts.md";
    ReceiptAfterHandler "receipt-after-handler" "The receipt is sent after the handler finishes, so a slow handler looks like a lost message and causes retries.";
    ReceiptBeforeRecord "receipt-before-record" "The receipt is sent before the message is recorded, so a duplicate that arrives in between is also handled.";
    SeenWithoutAttempt "seen-without-attempt" "The seen table's key omits the attempt number, so a retry is acknowledged but never handled.";
    SeenWithoutSender "seen-without-sender" "The seen table's key omits the sender, so one device's message hides another's with the same id.";
    DuplicateNotAnswered "duplicate-not-answered" "A copy of an attempt that was recorded before is dropped without a receipt.";
    SeenForgetsByFirstSight "seen-forgets-by-first-sight" "The seen table evicts in insertion order instead of evicting the least recently seen entry.";
    FullWaitsEvict "full-waits-evict" "A full wait table evicts its oldest send, which then never completes.";
    FullWaitsBlock "full-waits-block" "A full wait table blocks new sends instead of refusing them.";
    DeferredSendsReceipt "deferred-sends-receipt" "A deferred message gets a second receipt after the sender has stopped waiting.";
    ReceiptMatchedByMessage "receipt-matched-by-message" "Receipts are matched by message id alone, ignoring the attempt number.";
    NoJitter "no-jitter" "Retry delays have no jitter, so devices that retry together stay synchronised.";
    UnboundedRetries "unbounded-retries" "An unacknowledged message is retried without limit.";
    DroppedMessageAnswered "dropped-message-answered" "A message that is dropped before it is recorded still gets a receipt.";
    IntroductionNeedsTrust "introduction-needs-trust" "An introduction must be authenticated before it is acknowledged, which is impossible on first contact.";
    SentReportedAsProven "sent-reported-as-proven" "A device that cannot read receipts reports delivery as soon as the bytes are sent.";
    GiveUpNotCounted "give-up-not-counted" "A message that is abandoned after its receipt was sent is not counted.";
    WaitKeptAfterTimeout "wait-kept-after-timeout" "A send that timed out stays in the wait table, which eventually fills up.";
    LateReceiptCounts "late-receipt-counts" "A receipt is accepted after its window has closed, so an attempt both times out and is acknowledged.";
    CancelRemovesNewerSend "cancel-removes-newer-send" "Dropping a send whose receipt has arrived removes a newer send of the same message from the wait table.";
}
