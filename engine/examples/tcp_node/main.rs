//! An echo server and its client, which exchange signed messages over loopback TCP.
//!
//! Each process is a streams node with its own store. The client records the frames that it sends, so you can kill
//! the server, restart it and replay them.

mod echo;
mod tcp;
#[cfg(test)]
mod tests;

use echo::{EchoNode, Printer, Role};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use tcp::TcpLane;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

const USAGE: &str = "usage:
  tcp_node serve DIR PORT          Echo every message (port 0 selects a free port)
  tcp_node send DIR PORT TEXT...   Send messages and record their frames in DIR
  tcp_node replay DIR PORT         Send the most recent recording again";

const RECORDING: &str = "sent.frames";

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match run(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}

#[tokio::main]
async fn run(arguments: &[String]) -> Result<()> {
    let [command, directory, port, texts @ ..] = arguments else { return Err(USAGE.into()) };
    let directory = Path::new(directory);
    let port = port.parse().map_err(|error| format!("invalid port {port:?}: {error}"))?;
    match (command.as_str(), texts) {
        ("serve", []) => serve(directory, port).await,
        ("send", [_, ..]) => send(directory, port, texts).await,
        ("replay", []) => replay(directory, port).await,
        _ => Err(USAGE.into()),
    }
}

async fn serve(directory: &Path, port: u16) -> Result<()> {
    let server = Arc::new(EchoNode::open(directory, Role::Server).await?);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    println!("listening on port {}", listener.local_addr()?.port());
    loop {
        let (socket, _) = listener.accept().await?;
        let server = Arc::clone(&server);
        tokio::spawn(async move {
            if let Err(error) = serve_connection(&server, socket).await {
                eprintln!("connection refused: {error}");
            }
        });
    }
}

async fn serve_connection(server: &EchoNode, socket: TcpStream) -> Result<()> {
    // A real transport learns the peer's account from an authenticated handshake.
    let peer = Role::Client.account();
    let (reader, writer) = socket.into_split();
    let lane = TcpLane::new(reader, server.node.connect(peer)?);
    server.node.run_lane(peer, &lane, &echo::Responder::new(server, writer)).await;
    Ok(())
}

async fn send(directory: &Path, port: u16, texts: &[String]) -> Result<()> {
    let client = EchoNode::open(directory, Role::Client).await?;
    let mut wire = Vec::new();
    for text in texts {
        let signed = client.sign(Role::Server.account(), text.as_bytes()).await?;
        tcp::write_frames(&mut wire, signed.frames()).await?;
    }
    tokio::fs::write(directory.join(RECORDING), &wire).await?;
    exchange(&client, port, &wire).await
}

async fn replay(directory: &Path, port: u16) -> Result<()> {
    let path = directory.join(RECORDING);
    let wire =
        tokio::fs::read(&path).await.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let client = EchoNode::open(directory, Role::Client).await?;
    exchange(&client, port, &wire).await
}

/// Sends `wire` and prints the replies until the server closes the connection.
async fn exchange(client: &EchoNode, port: u16, wire: &[u8]) -> Result<()> {
    let peer = Role::Server.account();
    let (reader, mut writer) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?.into_split();
    let lane = TcpLane::new(reader, client.node.connect(peer)?);
    let write = async {
        writer.write_all(wire).await?;
        writer.shutdown().await
    };
    let (written, ()) = tokio::join!(write, client.node.run_lane(peer, &lane, &Printer));
    Ok(written?)
}
