//! The transport of all four nodes: length-prefixed frames over loopback TCP.

use super::Result;
use bytes::Bytes;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

/// Streams splits a long message into chunks. This limit fits the largest chunk with its signed envelope.
const MAX_FRAME_BYTES: u32 = 64 * 1024;

/// Far below the usual limit of 1,024 open files, because the store needs some too.
pub const MAX_CONNECTIONS: usize = 128;

/// A connection ends if it takes this long to read or write one frame, so that idle peers make room.
const FRAME_TIMEOUT: Duration = Duration::from_mins(1);

const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Reads frames, each of which is preceded by its length as a big-endian `u32`.
pub struct FrameReader<R = OwnedReadHalf>(BufReader<R>);

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub fn new(reader: R) -> Self {
        Self(BufReader::new(reader))
    }

    /// Returns `None` if the peer closed the connection between two frames.
    pub async fn next(&mut self) -> io::Result<Option<Bytes>> {
        timeout(FRAME_TIMEOUT, self.read_frame()).await?
    }

    async fn read_frame(&mut self) -> io::Result<Option<Bytes>> {
        if self.0.fill_buf().await?.is_empty() {
            return Ok(None);
        }
        let length = self.0.read_u32().await?;
        if length > MAX_FRAME_BYTES {
            return Err(io::Error::other(format!(
                "a frame of {length} bytes exceeds the limit of {MAX_FRAME_BYTES}"
            )));
        }
        let mut frame = vec![0; length as usize];
        self.0.read_exact(&mut frame).await?;
        Ok(Some(frame.into()))
    }
}

pub async fn write_frames(writer: &mut (impl AsyncWrite + Unpin), frames: &[Bytes]) -> io::Result<()> {
    for frame in frames {
        let length = u32::try_from(frame.len()).map_err(io::Error::other)?;
        timeout(FRAME_TIMEOUT, writer.write_all(&[&length.to_be_bytes(), &frame[..]].concat())).await??;
    }
    Ok(())
}

pub async fn connect(port: u16) -> io::Result<(FrameReader, OwnedWriteHalf)> {
    let (reader, writer) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?.into_split();
    Ok((FrameReader::new(reader), writer))
}

/// Accepts connections for ever, and runs `handle` for each in a task of its own. It closes those beyond
/// [`MAX_CONNECTIONS`] at once.
pub async fn serve<F>(port: u16, mut handle: impl FnMut(FrameReader, OwnedWriteHalf) -> F) -> Result<()>
where
    F: Future<Output = Result<()>> + Send + 'static,
{
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    println!("listening on port {}", listener.local_addr()?.port());
    let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    loop {
        let socket = match listener.accept().await {
            Ok((socket, _address)) => socket,
            // An error, such as too many open files, does not break the listener.
            Err(error) => {
                eprintln!("cannot accept a connection: {error}");
                sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            }
        };
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else { continue };
        let (reader, writer) = socket.into_split();
        let connection = handle(FrameReader::new(reader), writer);
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                eprintln!("connection closed: {error}");
            }
            drop(permit);
        });
    }
}

/// Sends a frame and returns the frame that answers it, as text.
pub async fn request((reader, writer): &mut (FrameReader, OwnedWriteHalf), frame: &Bytes) -> Result<String> {
    write_frames(writer, std::slice::from_ref(frame)).await?;
    let answer = reader.next().await?.ok_or("the server closed the connection")?;
    Ok(answer.escape_ascii().to_string())
}
