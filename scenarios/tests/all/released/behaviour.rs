//! A client of the engine gets the same results as from the last release.

use super::{Fixtures, THIRTEENTH_RELEASE, TWELFTH_RELEASE, client};
use groundhog_engine::receipts::MessageId;
use groundhog_engine::receipts::frame::Frame;

#[test]
#[ignore = "slow"]
fn the_client_of_the_engine_prints_the_results_of_the_latest_release() {
    let expected = Fixtures::copy_of(THIRTEENTH_RELEASE).text("client.txt");
    let output = client::output();
    assert!(output == expected, "the client prints\n{output}\ninstead of\n{expected}");
}

#[test]
fn the_receipt_of_a_reply_still_decodes() {
    let frame = std::fs::read(Fixtures::copy_of(TWELFTH_RELEASE).path("reply-receipt.bin")).unwrap();
    assert_eq!(Frame::decode(&frame.into()), Ok(Frame::Receipt { id: MessageId([7; 16]), attempt: 1 }));
}
