//! Tests when a failed batch undoes the effects that are staged with `stage_unwritten`, and so write no
//! record.

use super::*;

#[tokio::test]
async fn memory_only_and_written_effects_are_undone_in_one_order() {
    let node = Node::start().await;
    node.set(KEY_A, 10).await.unwrap();
    node.machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    // Interleave memory-only effects (`stage_unwritten`) on the keys 200 to 202 with two written effects.
    let memory_only = |key| KeyUndo { key, previous: Some(0) };
    let ticket = node.commit.transact(|numbers, staging| {
        staging.stage_unwritten(memory_only(200));
        let previous = numbers.values.insert(KEY_A, 11);
        staging.stage(KEY_A, KeyUndo { key: KEY_A, previous });
        staging.stage_unwritten(memory_only(201));
        let previous = numbers.values.insert(KEY_B, 20);
        staging.stage(KEY_B, KeyUndo { key: KEY_B, previous });
        staging.stage_unwritten(memory_only(202));
    });
    assert!(matches!(ticket.unwrap().await, Err(CommitError::Failed(_))));
    let undo_log = node.commit.read(|numbers| numbers.undo_log.clone());
    assert_eq!(
        undo_log,
        [
            memory_only(202),
            KeyUndo { key: KEY_B, previous: None },
            memory_only(201),
            KeyUndo { key: KEY_A, previous: Some(10) },
            memory_only(200)
        ]
    );
}

#[tokio::test]
async fn memory_only_effects_are_final_if_no_batch_is_pending() {
    let node = Node::start().await;
    let key_x = 7;
    let key_y = 8;
    let unwritten = node.commit.transact(|numbers, staging| {
        let previous = numbers.values.insert(key_x, 70);
        staging.stage_unwritten(KeyUndo { key: key_x, previous });
        let previous = numbers.values.insert(key_y, 80);
        staging.stage_unwritten(KeyUndo { key: key_y, previous });
    });
    unwritten.unwrap().await.unwrap();

    // The failure of a later batch does not undo them.
    node.machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    assert!(node.set(KEY_A, 10).await.is_err());
    assert_eq!(node.values(), BTreeMap::from([(key_x, 70), (key_y, 80)]));
}
