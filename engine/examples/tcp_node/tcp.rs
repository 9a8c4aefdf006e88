//! The transport: length-prefixed frames on a TCP connection that carries a single lane.

use bytes::Bytes;
use groundhog_engine::streams::node::{Connection, Frame, Route, Source, Transport};
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::tcp::OwnedReadHalf;
use tokio::sync::{Mutex, Semaphore};

/// Large enough for the largest chunk with its envelope.
const MAX_FRAME_BYTES: u32 = 64 * 1024;

/// At this many unreleased frames the lane stops reading, and TCP slows the sender down.
const MAX_UNRELEASED_FRAMES: usize = 8;

pub struct TcpLane {
    reader: Mutex<BufReader<OwnedReadHalf>>,
    connection: Connection,
    credit: Semaphore,
}

impl TcpLane {
    pub fn new(reader: OwnedReadHalf, connection: Connection) -> Self {
        Self {
            reader: Mutex::new(BufReader::new(reader)),
            connection,
            credit: Semaphore::new(MAX_UNRELEASED_FRAMES),
        }
    }

    /// Returns `None` if the peer closed the connection between two frames.
    async fn read_frame(&self) -> io::Result<Option<Bytes>> {
        let mut reader = self.reader.lock().await;
        if reader.fill_buf().await?.is_empty() {
            return Ok(None);
        }
        let length = reader.read_u32().await?;
        if length > MAX_FRAME_BYTES {
            return Err(io::Error::other(format!(
                "a frame of {length} bytes exceeds the limit of {MAX_FRAME_BYTES}"
            )));
        }
        let mut frame = vec![0; length as usize];
        reader.read_exact(&mut frame).await?;
        Ok(Some(frame.into()))
    }
}

impl Transport for TcpLane {
    type Tag = ();

    async fn receive(&self) -> Option<Frame<()>> {
        self.credit.acquire().await.ok()?.forget();
        match self.read_frame().await {
            Ok(frame) => frame.map(|bytes| Frame::new(bytes, Route::Local, ())),
            Err(error) => {
                eprintln!("connection closed: {error}");
                None
            }
        }
    }

    fn source(&self, _: &()) -> Source {
        self.connection.source()
    }

    fn release(&self, _: ()) {
        self.credit.add_permits(1);
    }
}

pub async fn write_frames(writer: &mut (impl AsyncWrite + Unpin), frames: &[Bytes]) -> io::Result<()> {
    for frame in frames {
        writer.write_u32(u32::try_from(frame.len()).map_err(io::Error::other)?).await?;
        writer.write_all(frame).await?;
    }
    Ok(())
}
