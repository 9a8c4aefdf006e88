//! Runs the workload of `groundhog bench world --tasks` on madsim or turmoil, to compare their speed with
//! Groundhog's.
//!
//! `peer-simulators madsim|turmoil NODES MESSAGES_PER_NODE` prints the number of datagrams delivered. Every
//! node sends a small datagram to its neighbour every 10 ms. The caller, `compare.py`, measures the CPU time.

use groundhog_allocator as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(10);
const PAYLOAD: [u8; 64] = [0; 64];
const PORT: u16 = 9_000;
/// madsim matches each receive with a send by a tag. One tag is enough here.
const TAG: u64 = 0;

static DELIVERED: AtomicU64 = AtomicU64::new(0);

/// An address in the simulated network. No real socket is opened.
fn address(node: u16) -> SocketAddr {
    let [high, low] = node.to_be_bytes();
    (Ipv4Addr::new(192, 168, high, low), PORT).into()
}

fn run_madsim(nodes: u16, messages: u32) {
    let runtime = madsim::runtime::Runtime::new();
    let spawn_node = |node| {
        runtime.create_node().ip(address(node).ip()).build().spawn(async move {
            let socket = madsim::net::Endpoint::bind(address(node)).await.expect("the port is free");
            let sender = socket.clone();
            madsim::task::spawn(async move {
                for _ in 0..messages {
                    madsim::time::sleep(INTERVAL).await;
                    sender.send_to(address((node + 1) % nodes), TAG, &PAYLOAD).await.expect("no faults");
                }
            });
            let mut buffer = PAYLOAD;
            for _ in 0..messages {
                socket.recv_from(TAG, &mut buffer).await.expect("no faults");
                DELIVERED.fetch_add(1, Ordering::Relaxed);
            }
        })
    };
    let receivers: Vec<_> = (0..nodes).map(spawn_node).collect();
    runtime.block_on(async {
        for receiver in receivers {
            receiver.await.expect("the receiver finishes");
        }
    });
}

fn run_turmoil(nodes: u16, messages: u32) {
    let mut simulation = turmoil::Builder::new()
        .rng_seed(0)
        .max_message_latency(INTERVAL)
        .simulation_duration(Duration::MAX)
        .build();
    for node in 0..nodes {
        simulation.client(address(node).ip(), async move {
            let socket =
                std::rc::Rc::new(turmoil::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?);
            let sender = socket.clone();
            let sending = tokio::task::spawn_local(async move {
                for _ in 0..messages {
                    tokio::time::sleep(INTERVAL).await;
                    sender.send_to(&PAYLOAD, address((node + 1) % nodes)).await.expect("no faults");
                }
            });
            let mut buffer = PAYLOAD;
            for _ in 0..messages {
                socket.recv_from(&mut buffer).await?;
                DELIVERED.fetch_add(1, Ordering::Relaxed);
            }
            Ok(sending.await?)
        });
    }
    simulation.run().expect("every node finishes");
}

/// Runs the simulator that the arguments name. Returns `None` if they are invalid.
fn run(arguments: &[String]) -> Option<()> {
    let [simulator, nodes, messages] = arguments else { return None };
    let simulate = match simulator.as_str() {
        "madsim" => run_madsim,
        "turmoil" => run_turmoil,
        _ => return None,
    };
    simulate(nodes.parse().ok()?, messages.parse().ok()?);
    Some(())
}

fn main() -> ExitCode {
    if run(&std::env::args().skip(1).collect::<Vec<_>>()).is_none() {
        eprintln!("usage: peer-simulators madsim|turmoil NODES MESSAGES_PER_NODE");
        return ExitCode::from(2);
    }
    println!("{}", DELIVERED.load(Ordering::Relaxed));
    ExitCode::SUCCESS
}
