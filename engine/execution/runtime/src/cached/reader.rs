//! Reads pieces of cached tables: from memory, or else from the outputs, and then into memory if there is room.

use crate::cached::memory::BatchMemory;
use crate::cached::scan::{Piece, Place};
use crate::shuffle::{OutputReader, Source};
use arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::physical_plan::metrics::Count;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use std::path::PathBuf;
use std::sync::Arc;

/// What the tasks of an executor read cached tables with; an extension of their sessions.
#[derive(Debug)]
pub struct CachedReader {
    reader: OutputReader,
    memory: Arc<BatchMemory>,
    /// The boot id of this machine: who has the same can reach the same files.
    machine: String,
}

impl CachedReader {
    pub fn new(reader: OutputReader, memory: Arc<BatchMemory>, machine: String) -> Self {
        Self { reader, memory, machine }
    }

    pub fn memory(&self) -> &BatchMemory {
        &self.memory
    }

    /// The batches of one piece. `inputs` is how many such streams share the task's memory; `remembered` counts the pieces
    /// that came from memory.
    pub fn read(
        &self,
        piece: &Piece,
        place: &Place,
        inputs: usize,
        remembered: &Count,
    ) -> BoxStream<'static, Result<RecordBatch>> {
        let key = (piece.output.clone(), piece.partition);
        if let Some(batches) = self.memory.get(&key) {
            remembered.add(1);
            return stream::iter((0..batches.len()).map(move |i| Ok(batches[i].clone()))).boxed();
        }
        let here = !place.dir.is_empty() && !self.machine.is_empty() && place.machine == self.machine;
        let source = Source::Worker {
            worker: place.worker.clone(),
            address: place.address.clone(),
            dir: here.then(|| PathBuf::from(&place.dir)),
        };
        let batches = self.reader.read(piece.output.clone(), source, piece.partition as usize, inputs);
        let arriving = Some(self.memory.take_in(key));
        stream::unfold((batches, arriving), |(mut batches, mut arriving)| async move {
            match batches.next().await {
                Some(Ok(batch)) => {
                    arriving = arriving.and_then(|mut piece| piece.push(&batch).then_some(piece));
                    Some((Ok(batch), (batches, arriving)))
                }
                Some(Err(error)) => Some((Err(error), (batches, None))),
                None => {
                    if let Some(piece) = arriving {
                        piece.keep();
                    }
                    None
                }
            }
        })
        .boxed()
    }
}
