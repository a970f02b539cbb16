//! The shuffle service of local mode. Unlike a worker's it has one application, and only callers in its own process.

use super::files::OutputFiles;
use firesteel_common::shuffle::OutputId;
use firesteel_proto::channel::CHUNK_BYTES;
use firesteel_proto::v1;
use firesteel_proto::v1::shuffle_server::Shuffle;
use futures::stream;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

pub struct LocalOutputs {
    directory: PathBuf,
    files: Arc<OutputFiles>,
}

impl LocalOutputs {
    pub fn new(directory: PathBuf) -> Self {
        Self { directory, files: Arc::default() }
    }

    fn path(&self, output: &str) -> Result<PathBuf, Status> {
        let output =
            output.parse::<OutputId>().map_err(|error| Status::invalid_argument(error.to_string()))?;
        Ok(self.directory.join(output.relative_path()))
    }
}

#[tonic::async_trait]
impl Shuffle for LocalOutputs {
    type FetchStream = stream::Iter<std::vec::IntoIter<Result<v1::FetchedBytes, Status>>>;

    async fn fetch(&self, request: Request<v1::FetchRequest>) -> Result<Response<Self::FetchStream>, Status> {
        let mut request = request.into_inner();
        // One chunk at most: the reader asks again for the rest.
        request.max_bytes = request.max_bytes.min(CHUNK_BYTES as u64);
        let directory = self.directory.clone();
        let files = Arc::clone(&self.files);
        let fetched = spawn_blocking(move || files.fetch(&directory, &request)).await;
        let fetched = fetched.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(stream::iter(vec![Ok(fetched.map_err(Status::not_found)?)])))
    }

    async fn discard(
        &self,
        request: Request<v1::DiscardRequest>,
    ) -> Result<Response<v1::DiscardResponse>, Status> {
        let v1::DiscardRequest { outputs, queries, .. } = request.into_inner();
        let outputs = outputs.iter().map(|output| self.path(output)).collect::<Result<Vec<_>, _>>()?;
        let queries = queries.iter().filter_map(|query| u128::from_str_radix(query, 16).ok());
        let queries: Vec<_> = queries.map(|query| self.directory.join(format!("{query:032x}"))).collect();
        // What cannot be removed now goes with the driver's directory.
        let _ = spawn_blocking(move || {
            outputs.iter().for_each(|output| drop(fs::remove_file(output)));
            queries.iter().for_each(|query| drop(fs::remove_dir_all(query)));
        })
        .await;
        Ok(Response::new(v1::DiscardResponse {}))
    }
}
