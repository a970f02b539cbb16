//! The driver's side.

use crate::panics::lock;
use crate::tasks::machine;
use crate::transport::ApplicationChannels;
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use firesteel_os::confinement::Rights;
use firesteel_proto::v1;
use firesteel_proto::v1::parcels_client::ParcelsClient;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

const PIECE_BYTES: usize = 1 << 20;

/// A file or a directory of the driver, which does not change any more.
#[derive(Debug, Clone)]
pub struct Parcel {
    /// What it is called on shelves: one part of a path.
    pub name: String,
    pub path: PathBuf,
    /// What stays behind of a directory's own entries.
    pub without: &'static [&'static str],
}

#[derive(Debug, Default)]
pub struct Outbox {
    parcels: Mutex<Vec<Parcel>>,
    /// Tasks that start together would each send the same.
    turns: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
}

impl Outbox {
    pub fn add(&self, parcel: Parcel) {
        let mut parcels = lock(&self.parcels);
        if parcels.iter().all(|known| known.name != parcel.name) {
            parcels.push(parcel);
        }
    }

    /// Returns when the executor has all parcels.
    pub async fn deliver(&self, channels: &ApplicationChannels, address: &str) -> Result<()> {
        let parcels = lock(&self.parcels).clone();
        if parcels.is_empty() {
            return Ok(());
        }
        let turn = Arc::clone(lock(&self.turns).entry(address.to_owned()).or_default());
        let (_turn, mut client) = (turn.lock().await, ParcelsClient::new(channels.channel(address).await?));
        let paths = parcels.iter().map(|parcel| (parcel.name.clone(), parcel.path.display().to_string()));
        let offer = v1::OfferRequest { machine: machine(), paths: paths.collect() };
        let failed = |status: tonic::Status| datafusion::error::DataFusionError::External(Box::new(status));
        let lacking = client.offer(offer).await.map_err(failed)?.into_inner().lacking;
        for parcel in parcels.into_iter().filter(|parcel| lacking.contains(&parcel.name)) {
            let (path, (pieces, read)) = (parcel.path.clone(), mpsc::channel(2));
            // A script names these paths.
            let reading = Rights::User.blocking(move || send(&parcel, pieces));
            let (reading, put) = tokio::join!(reading, client.put(ReceiverStream::new(read)));
            match reading.map_err(io::Error::other).flatten() {
                Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                    return Err(exec_datafusion_err!(
                        "{} cannot be sent to executors: {error}",
                        path.display()
                    ));
                }
                _ => put.map_err(failed)?,
            };
        }
        Ok(())
    }

    /// What tasks have printed since the last call, on those executors that still answer.
    pub async fn printed(channels: &ApplicationChannels, address: &str) -> Vec<u8> {
        let Ok(channel) = channels.channel(address).await else { return Vec::new() };
        let answer = ParcelsClient::new(channel).take_printed(v1::TakePrintedRequest {}).await;
        answer.map(|answer| answer.into_inner().text).unwrap_or_default()
    }

    /// What a shadow run has refused in an executor, if that still answers.
    pub async fn refusals(channels: &ApplicationChannels, address: &str) -> Vec<String> {
        let Ok(channel) = channels.channel(address).await else { return Vec::new() };
        let answer = ParcelsClient::new(channel).list_refusals(v1::ListRefusalsRequest {}).await;
        answer.map(|answer| answer.into_inner().refusals).unwrap_or_default()
    }
}

struct Pieces<'a> {
    parcel: &'a Parcel,
    is_directory: bool,
    to: mpsc::Sender<v1::ParcelPiece>,
}

impl Pieces<'_> {
    fn piece(&self, content: &[u8], is_last: bool) -> io::Result<()> {
        let (name, is_directory) = (self.parcel.name.clone(), self.is_directory);
        let piece = v1::ParcelPiece { name, is_directory, content: content.to_vec(), is_last };
        self.to.blocking_send(piece).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

impl Write for &Pieces<'_> {
    fn write(&mut self, content: &[u8]) -> io::Result<usize> {
        let content = &content[..content.len().min(PIECE_BYTES)];
        self.piece(content, false).map(|()| content.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn send(parcel: &Parcel, to: mpsc::Sender<v1::ParcelPiece>) -> io::Result<()> {
    let pieces = Pieces { parcel, is_directory: parcel.path.is_dir(), to };
    let mut out = BufWriter::with_capacity(PIECE_BYTES, &pieces);
    match pieces.is_directory {
        true => firesteel_archives::pack(&parcel.path, parcel.without, &mut out)?,
        false => drop(io::copy(&mut File::open(&parcel.path)?, &mut out)?),
    }
    out.flush()?;
    pieces.piece(&[], true)
}
