//! Reads the sections of one file.

use super::Section;
use crate::files::{ReadAt, StateFiles};
use crate::manifest::RunFile;
use crate::store::ENTRY_OVERHEAD;
use arrow::array::{AsArray, RecordBatch};
use arrow::buffer::{Buffer, ScalarBuffer};
use arrow::datatypes::UInt64Type;
use arrow::ipc::reader::StreamDecoder;
use datafusion::error::{DataFusionError, Result};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

/// An estimate of what a column's field and array take beside the values.
const COLUMN_OVERHEAD: usize = 256;

pub(super) struct Block {
    pub rows: RecordBatch,
    pub hashes: ScalarBuffer<u64>,
    /// What it takes in memory.
    pub bytes: usize,
    /// The average size of an entry that is read from it.
    pub entry_bytes: usize,
}

pub(super) struct OpenFile<'a> {
    files: &'a dyn StateFiles,
    name: &'a str,
    content: Box<dyn ReadAt>,
    sections: Vec<Section>,
    blocks: usize,
}

fn words<const N: usize>(bytes: &[u8]) -> impl Iterator<Item = [u64; N]> {
    bytes.as_chunks::<8>().0.as_chunks::<N>().0.iter().map(|words| words.map(u64::from_le_bytes))
}

impl<'a> OpenFile<'a> {
    pub fn open(files: &'a dyn StateFiles, file: &'a RunFile) -> Result<Self> {
        let mut open = Self {
            files,
            name: &file.name,
            content: files.open(&file.name)?,
            sections: Vec::new(),
            blocks: 0,
        };
        let footer = open.read(file.footer.clone())?;
        let (blocks, sections) =
            footer.split_first_chunk().ok_or_else(|| open.damaged("it has no footer"))?;
        open.blocks = u64::from_le_bytes(*blocks) as usize;
        open.sections =
            words(sections).map(|[first, last, start, end]| Section { first, last, start, end }).collect();

        let is_whole = (1..=open.sections.len() / 2).contains(&open.blocks)
            && file.hashes == (open.sections[0].first..=open.sections[open.blocks - 1].last);
        if is_whole { Ok(open) } else { Err(open.damaged("it is not the file that the commit names")) }
    }

    pub fn blocks(&self) -> &[Section] {
        &self.sections[..self.blocks]
    }

    pub fn block(&self, index: usize) -> Result<Arc<Block>> {
        match self.files.cache() {
            Some(cache) => cache.get_or_decode(self.name, index, || self.decode(index)),
            None => self.decode(index).map(Arc::new),
        }
    }

    fn decode(&self, index: usize) -> Result<Block> {
        let Section { start, end, .. } = self.sections[index];
        let stream = lz4_flex::block::decompress_size_prepended(&self.read(start..end)?);
        let mut stream = Buffer::from_vec(stream.map_err(|error| self.damaged(&error.to_string()))?);
        let stream_bytes = stream.len();

        let block = StreamDecoder::new().decode(&mut stream)?.and_then(|rows| {
            let hashes = rows.columns().last()?.as_primitive_opt::<UInt64Type>()?.values().clone();
            let bytes = stream_bytes + rows.num_columns() * COLUMN_OVERHEAD;
            let entry_bytes = ENTRY_OVERHEAD + stream_bytes.checked_div(hashes.len())?;
            Some(Block { rows, hashes, bytes, entry_bytes })
        });
        block.ok_or_else(|| self.damaged("a block has no entries"))
    }

    pub fn fingerprints(&self, block: usize) -> Result<Vec<u16>> {
        let Section { start, end, .. } = self.sections[self.blocks + block];
        Ok(self.read(start..end)?.as_chunks().0.iter().copied().map(u16::from_le_bytes).collect())
    }

    /// The hashes of the entries that expire at these times, in no order.
    pub fn expiring(&self, times: &RangeInclusive<i64>) -> Result<Vec<u64>> {
        let mut hashes = Vec::new();
        for page in &self.sections[2 * self.blocks..] {
            if page.first.cast_signed() <= *times.end() && *times.start() <= page.last.cast_signed() {
                let pairs = self.read(page.start..page.end)?;
                hashes.extend(
                    words(&pairs)
                        .filter(|[expires, _]| times.contains(&expires.cast_signed()))
                        .map(|[_, hash]| hash),
                );
            }
        }
        Ok(hashes)
    }

    fn read(&self, section: Range<u64>) -> Result<Vec<u8>> {
        let mut bytes = self.content.read_at(section.clone())?;
        let is_whole = section.start + bytes.len() as u64 == section.end;
        match bytes.split_last_chunk().filter(|_| is_whole) {
            Some((payload, checksum)) if *checksum == crc32fast::hash(payload).to_le_bytes() => {
                bytes.truncate(payload.len());
                Ok(bytes)
            }
            Some(_) => Err(self.damaged("it is damaged: its checksum does not match")),
            None => Err(self.damaged("it has been cut short")),
        }
    }

    fn damaged(&self, cause: &str) -> DataFusionError {
        self.files.damaged(self.name, cause)
    }
}
