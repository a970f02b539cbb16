//! `AddArtifacts`: files arrive in chunks.

use crate::protocol::add_artifacts_request::{ArtifactChunk, Payload};
use crate::protocol::add_artifacts_response::ArtifactSummary;
use firesteel_spark_session::artifacts::{Artifacts, BYTES_MAX, too_large};
use firesteel_spark_session::errors::invalid_plan;
use firesteel_spark_tree::Condition;

/// Puts the pieces of one call together.
#[derive(Debug, Default)]
pub struct Receiver {
    open: Option<Part>,
    summaries: Vec<ArtifactSummary>,
}

#[derive(Debug)]
struct Part {
    name: String,
    data: Vec<u8>,
    is_right: bool,
    pieces: i64,
}

impl Receiver {
    pub fn take(&mut self, payload: Payload, artifacts: &Artifacts) -> Result<(), Condition> {
        match payload {
            Payload::Batch(batch) => {
                for artifact in batch.artifacts {
                    self.begin(artifact.name, 1)?;
                    self.piece(artifact.data, artifacts)?;
                }
                Ok(())
            }
            Payload::BeginChunk(begin) => {
                self.begin(begin.name, begin.num_chunks)?;
                self.piece(begin.initial_chunk, artifacts)
            }
            Payload::Chunk(chunk) => self.piece(Some(chunk), artifacts),
        }
    }

    fn begin(&mut self, name: String, pieces: i64) -> Result<(), Condition> {
        let is_path = !name.is_empty() && name.split('/').all(|part| !matches!(part, "" | "." | ".."));
        if !is_path {
            let message = format!("{name} is no path below a session's directory");
            return Err(Condition::new("INVALID_ARTIFACT_PATH", "22023", message).with("name", name));
        }
        self.open = Some(Part { name, data: Vec::new(), is_right: true, pieces });
        Ok(())
    }

    fn piece(&mut self, chunk: Option<ArtifactChunk>, artifacts: &Artifacts) -> Result<(), Condition> {
        let (Some(chunk), Some(part)) = (chunk, self.open.as_mut()) else {
            return Err(invalid_plan("a piece of a file came without its beginning"));
        };
        if part.data.len() + chunk.data.len() > BYTES_MAX {
            return Err(too_large(&part.name));
        }
        part.is_right &= i64::from(crc32fast::hash(&chunk.data)) == chunk.crc;
        part.data.extend_from_slice(&chunk.data);
        part.pieces -= 1;
        if part.pieces <= 0
            && let Some(part) = self.open.take()
        {
            // What was damaged is not kept: the client is told, and sends it again.
            if part.is_right {
                artifacts.add(part.name.clone(), part.data)?;
            }
            self.summaries.push(ArtifactSummary { name: part.name, is_crc_successful: part.is_right });
        }
        Ok(())
    }

    pub fn finish(self) -> Vec<ArtifactSummary> {
        self.summaries
    }
}
