//! Writes records, which come in the order of their hashes.

use super::{Section, fingerprint};
use crate::NEVER;
use crate::files::{Sizes, StateFiles};
use crate::manifest::RunFile;
use crate::schema::{Record, RecordCodec, StoreSchema};
use arrow::ipc::writer::StreamWriter;
use datafusion::error::Result;

pub(crate) struct RunWriter<'a> {
    pub codec: RecordCodec,
    files: &'a dyn StateFiles,
    sizes: Sizes,
    block: Vec<Record>,
    block_bytes: usize,
    file: FileBuilder,
    written: Vec<RunFile>,
}

#[derive(Default)]
struct FileBuilder {
    content: Vec<u8>,
    sections: Vec<Section>,
    fingerprints: Vec<Vec<u8>>,
    expiries: Vec<(i64, u64)>,
    rows: usize,
    bytes: usize,
}

impl FileBuilder {
    fn add_section(&mut self, first: u64, last: u64, payload: &[u8]) -> Section {
        let start = self.content.len() as u64;
        self.content.extend_from_slice(payload);
        self.content.extend(crc32fast::hash(payload).to_le_bytes());

        let section = Section { first, last, start, end: self.content.len() as u64 };
        self.sections.push(section);
        section
    }
}

fn bytes_of(words: impl Iterator<Item = u64>) -> Vec<u8> {
    words.flat_map(u64::to_le_bytes).collect()
}

impl<'a> RunWriter<'a> {
    pub fn new(schema: &StoreSchema, files: &'a dyn StateFiles, sizes: Sizes) -> Result<Self> {
        let codec = RecordCodec::new(schema)?;
        Ok(Self {
            codec,
            files,
            sizes,
            block: Vec::new(),
            block_bytes: 0,
            file: FileBuilder::default(),
            written: Vec::new(),
        })
    }

    pub fn write(&mut self, records: impl IntoIterator<Item = Record>) -> Result<()> {
        for record in records {
            self.block_bytes += record.bytes();
            self.block.push(record);
            if self.block_bytes >= self.sizes.block {
                self.end_block()?;
            }
            if self.file.bytes >= self.sizes.file {
                self.end_file()?;
            }
        }
        Ok(())
    }

    /// No file if there was no record.
    pub fn finish(mut self) -> Result<Vec<RunFile>> {
        self.end_block()?;
        self.end_file()?;
        Ok(self.written)
    }

    fn end_block(&mut self) -> Result<()> {
        let Some((first, last)) = self.block.first().zip(self.block.last()) else { return Ok(()) };
        let batch = self.codec.to_batch(&self.block)?;
        let mut stream = StreamWriter::try_new(Vec::with_capacity(self.block_bytes), batch.schema_ref())?;
        stream.write(&batch)?;

        let file = &mut self.file;
        file.add_section(
            first.hash,
            last.hash,
            &lz4_flex::block::compress_prepend_size(&stream.into_inner()?),
        );
        file.fingerprints
            .push(self.block.iter().flat_map(|record| fingerprint(record.hash).to_le_bytes()).collect());
        file.rows += self.block.len();
        file.bytes += std::mem::take(&mut self.block_bytes);

        let expiries = self.block.drain(..).filter_map(|record| Some((record.entry?.expires, record.hash)));
        file.expiries.extend(expiries.filter(|(expires, _)| *expires != NEVER));
        Ok(())
    }

    fn end_file(&mut self) -> Result<()> {
        let mut file = std::mem::take(&mut self.file);
        let blocks = file.sections.clone();
        let Some((first, last)) = blocks.first().zip(blocks.last()) else { return Ok(()) };
        for (block, fingerprints) in blocks.iter().zip(std::mem::take(&mut file.fingerprints)) {
            file.add_section(block.first, block.last, &fingerprints);
        }

        let mut expiries = std::mem::take(&mut file.expiries);
        expiries.sort_unstable();
        expiries.dedup();
        for page in expiries.chunks(self.sizes.block.div_ceil(size_of::<(i64, u64)>())) {
            let words = page.iter().flat_map(|(expires, hash)| [expires.cast_unsigned(), *hash]);
            file.add_section(
                page[0].0.cast_unsigned(),
                page[page.len() - 1].0.cast_unsigned(),
                &bytes_of(words),
            );
        }

        let sections = file.sections.iter().flat_map(|own| [own.first, own.last, own.start, own.end]);
        let footer = bytes_of(std::iter::once(blocks.len() as u64).chain(sections));
        let footer = file.add_section(0, 0, &footer);

        self.written.push(RunFile {
            name: self.files.create(file.content)?,
            footer: footer.start..footer.end,
            hashes: first.first..=last.last,
            expiries: expiries.first().zip(expiries.last()).map(|(first, last)| first.0..=last.0),
            rows: file.rows as u64,
            bytes: file.bytes as u64,
        });
        Ok(())
    }
}
