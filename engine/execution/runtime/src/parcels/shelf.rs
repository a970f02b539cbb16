//! The executor's side: a directory in which a parcel is whole, or not there.

use crate::tasks::machine;
use firesteel_proto::v1;
use firesteel_proto::v1::parcels_server::Parcels;
use rustix::fs::OFlags;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};
use tokio::io::AsyncWriteExt;
use tonic::{Request, Response, Status, Streaming};

const PRINTED_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug)]
pub struct Shelf {
    scratch: PathBuf,
    /// A parcel that this machine has the like of.
    needless: Option<String>,
}

impl Shelf {
    pub fn new(scratch: &Path, needless: Option<String>) -> Self {
        Self { scratch: scratch.to_owned(), needless }
    }

    /// Where an executor with this private directory has its parcels.
    pub fn directory(scratch: &Path) -> PathBuf {
        scratch.join("parcels")
    }

    /// The file to which its tasks append what the driver is to show.
    pub fn printed(scratch: &Path) -> PathBuf {
        scratch.join("printed")
    }

    fn place(&self, name: &str) -> io::Result<PathBuf> {
        if name.is_empty() || name.starts_with('.') || name.contains('/') {
            return Err(io::Error::other(format!("{name:?} is no name of a parcel")));
        }
        let directory = Self::directory(&self.scratch);
        fs::create_dir_all(&directory)?;
        Ok(directory.join(name))
    }

    fn lacks(&self, name: &str, path: &Path, is_near: bool) -> io::Result<bool> {
        let place = self.place(name)?;
        if place.exists() {
            return Ok(false);
        }
        // The sandbox hides most of what a driver on the same machine has, but not all.
        let is_seen = || if path.is_dir() { fs::read_dir(path).is_ok() } else { File::open(path).is_ok() };
        let is_linked = is_near && is_seen() && symlink(path, place).is_ok();
        Ok(!is_linked && self.needless.as_deref() != Some(name))
    }

    async fn receive(&self, mut pieces: Streaming<v1::ParcelPiece>) -> io::Result<()> {
        let part = tempfile::Builder::new().prefix(".parcel").tempdir_in(&self.scratch)?;
        let mut whole = part.path().join("received");
        let mut file = tokio::fs::File::create(&whole).await?;
        let last = loop {
            let piece =
                pieces.message().await.map_err(io::Error::other)?.ok_or(io::ErrorKind::UnexpectedEof)?;
            file.write_all(&piece.content).await?;
            if piece.is_last {
                break piece;
            }
        };
        file.flush().await?;
        let place = self.place(&last.name)?;
        let finish = move || {
            if last.is_directory {
                let packed = std::mem::replace(&mut whole, part.path().join("unpacked"));
                firesteel_archives::unpack(&packed, &whole, u64::MAX)?;
            }
            // A delivery that was given up may have come through meanwhile.
            fs::rename(whole, &place).or_else(|error| if place.exists() { Ok(()) } else { Err(error) })
        };
        tokio::task::spawn_blocking(finish).await?
    }

    fn take(&self) -> io::Result<Vec<u8>> {
        let (path, mut text) = (Self::printed(&self.scratch), Vec::new());
        // A function can put anything there.
        let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK;
        let file = File::options().read(true).custom_flags(flags.bits() as i32).open(&path)?;
        fs::remove_file(path)?;
        file.take(PRINTED_BYTES_MAX).read_to_end(&mut text)?;
        Ok(text)
    }
}

fn refused(error: io::Error) -> Status {
    Status::failed_precondition(format!("an executor cannot keep a file of the driver: {error}"))
}

#[tonic::async_trait]
impl Parcels for Shelf {
    async fn offer(&self, request: Request<v1::OfferRequest>) -> Result<Response<v1::OfferResponse>, Status> {
        let (offer, mut lacking) = (request.into_inner(), Vec::new());
        let is_near = !offer.machine.is_empty() && offer.machine == machine();
        for (name, path) in offer.paths {
            if self.lacks(&name, Path::new(&path), is_near).map_err(refused)? {
                lacking.push(name);
            }
        }
        Ok(Response::new(v1::OfferResponse { lacking }))
    }

    async fn put(
        &self,
        request: Request<Streaming<v1::ParcelPiece>>,
    ) -> Result<Response<v1::PutResponse>, Status> {
        self.receive(request.into_inner()).await.map_err(refused)?;
        Ok(Response::new(v1::PutResponse {}))
    }

    async fn take_printed(
        &self,
        _request: Request<v1::TakePrintedRequest>,
    ) -> Result<Response<v1::TakePrintedResponse>, Status> {
        Ok(Response::new(v1::TakePrintedResponse { text: self.take().unwrap_or_default() }))
    }

    async fn list_refusals(
        &self,
        _request: Request<v1::ListRefusalsRequest>,
    ) -> Result<Response<v1::ListRefusalsResponse>, Status> {
        let refusals = firesteel_shadow::Shadow::current().map(|shadow| shadow.refusals()).transpose();
        let refusals = refusals.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(v1::ListRefusalsResponse { refusals: refusals.unwrap_or_default() }))
    }
}
