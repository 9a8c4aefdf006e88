//! Property tests: the recorder reads generated traces correctly, and damaged traces and answers cause no
//! panic.

use super::{DUP_AND_FORK_TRACE, hex, recorded, recorder};
use crate::files::operation::Operation;
use crate::protocol::{Answer, Decision, Verdict};
use crate::system::file_name;
use crate::system::pipe::Lines;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

const THREADS: usize = 3;

/// One call of `pwritev`.
#[derive(Debug)]
struct VectoredWrite {
    thread: usize,
    buffers: Vec<Vec<u8>>,
    offset: u64,
    /// Whether strace splits the call into an `unfinished` and a `resumed` line. Such a call ends just before
    /// its thread's next call, or never.
    is_interrupted: bool,
}

fn any_write() -> impl Strategy<Value = VectoredWrite> {
    let buffers = vec(vec(any::<u8>(), 1..20), 1..4);
    let fields = (0..THREADS, buffers, 0..5_000_u64, any::<bool>());
    fields.prop_map(|(thread, buffers, offset, is_interrupted)| VectoredWrite {
        thread,
        buffers,
        offset,
        is_interrupted,
    })
}

/// The elements of an I/O vector as strace prints them.
fn io_vector(buffers: &[Vec<u8>]) -> String {
    let element = |buffer: &Vec<u8>| format!("{{iov_base=\"{}\", iov_len={}}}", hex(buffer), buffer.len());
    buffers.iter().map(element).collect::<Vec<_>>().join(", ")
}

/// A trace that creates the file `name` and writes to it, and the operations that it must produce. A write
/// counts when it ends.
fn trace_and_operations(name: &str, writes: Vec<VectoredWrite>) -> (String, Vec<Operation>) {
    let descriptor = format!("3<{}>", hex(format!("/d/{name}")));
    let mut trace = format!("9     creat(\"{}\", 0666) = {descriptor}\n", hex(name));
    let path = file_name::encode(name.as_ref());
    let mut operations = vec![Operation::Create(path.clone())];
    // The length and the operation of the interrupted call of each thread.
    let mut unfinished: [Option<(usize, Operation)>; THREADS] = Default::default();
    for VectoredWrite { thread, buffers, offset, is_interrupted } in writes {
        if let Some((length, write)) = unfinished[thread].take() {
            trace += &format!("{thread} <... pwritev resumed>)    = {length}\n");
            operations.push(write);
        }
        let vector = io_vector(&buffers);
        trace += &format!("{thread} pwritev({descriptor}, [{vector}], {}, {offset}", buffers.len());
        let bytes = bytes::Bytes::from(buffers.concat());
        let length = bytes.len();
        let write =
            Operation::Write { path: path.clone(), offset, bytes, is_synchronous: false, is_mapped: false };
        if is_interrupted {
            trace += " <unfinished ...>\n";
            unfinished[thread] = Some((length, write));
        } else {
            trace += &format!(") = {length}\n");
            operations.push(write);
        }
    }
    (trace, operations)
}

/// Replaces some bytes of `text` with other bytes of it, which tends to keep it almost valid.
fn mutated(text: &str, edits: &[(Index, Index)]) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for (target, source) in edits {
        *target.get_mut(&mut bytes) = *source.get(text.as_bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn writes_are_recovered_from_any_interleaving_and_chunking(
        // Printable ASCII except `/`, and two characters that strace must escape.
        name in "f[ -.0-~é\n]{0,12}",
        writes in vec(any_write(), 1..20),
        chunk_bytes in 1..400_usize,
    ) {
        let (trace, expected) = trace_and_operations(&name, writes);
        let mut recorder = recorder();
        // Feed the trace in chunks that ignore line boundaries, as a pipe does.
        let mut lines = Lines::default();
        for chunk in trace.as_bytes().chunks(chunk_bytes) {
            lines.extend(chunk);
            while let Some(line) = lines.next_line() {
                prop_assert_eq!(recorder.record(str::from_utf8(line).unwrap()), Ok(Vec::new()));
            }
        }
        prop_assert_eq!(recorder.take_operations().unwrap().operations, expected);
    }

    /// A damaged trace never causes a panic, and an error message is neither almost empty nor a long dump.
    #[test]
    fn fuzz_exec_trace(edits in vec(any::<(Index, Index)>(), 1..6)) {
        if let Err(error) = recorded(&mutated(DUP_AND_FORK_TRACE, &edits)) {
            prop_assert!((10..400).contains(&error.len()), "{}", error);
        }
    }

    /// A program writes each answer as a line of JSON, here one with the verdict `challenge`. A damaged
    /// answer either still has that verdict or is reported as malformed.
    #[test]
    fn fuzz_exec_protocol(edits in vec(any::<(Index, Index)>(), 1..6)) {
        let line = mutated(r#"{"verdict":"challenge","token":9007199254740991,"reason":["é\u0000",-1e9]}"#, &edits);
        match Decision::parse(line.as_bytes()) {
            // A token must be exact as a double, which has 53 bits of precision.
            Ok(decision) => prop_assert!(matches!(decision.verdict, Verdict::Challenge { token } if token.0 < 1 << 53), "{}", line),
            Err(error) => prop_assert!(error.starts_with("malformed answer")),
        }
    }
}
