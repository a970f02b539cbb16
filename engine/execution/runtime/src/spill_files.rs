//! The files that all operators spill to, DataFusion's and ours: those of its `DiskManager`, with checksums.

use bytes::Bytes;
use datafusion::common::internal_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::disk_manager::{DiskManager, DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::{SpillFile, SpillWriter, TempFileFactory};
use firesteel_sources::files::checksums::{ChecksumWriter, Checksums};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

/// For a runtime that spills up to `bytes_max` into a directory below `scratch`.
pub fn disk_manager(scratch: &Path, bytes_max: u64) -> Result<DiskManagerBuilder> {
    let limited = DiskManager::builder().with_max_temp_directory_size(bytes_max);
    let plain = limited.clone().with_mode(DiskManagerMode::Directories(vec![scratch.to_owned()])).build()?;
    Ok(limited.with_temp_file_factory(Arc::new(CheckedFiles(Arc::new(plain)))))
}

struct CheckedFiles(Arc<DiskManager>);

impl TempFileFactory for CheckedFiles {
    fn create_temp_file(&self, description: &str) -> Result<Arc<dyn SpillFile>> {
        Ok(Arc::new(CheckedFile {
            file: self.0.create_tmp_file(description)?,
            checksums: Checksums::default(),
        }))
    }
}

struct CheckedFile {
    file: Arc<dyn SpillFile>,
    checksums: Checksums,
}

impl SpillFile for CheckedFile {
    fn path(&self) -> Option<&Path> {
        self.file.path()
    }

    fn size(&self) -> Option<u64> {
        self.file.size()
    }

    /// On the operator's own thread, as it was written: most of a spill comes back from the page cache.
    fn read_stream(&self) -> Result<BoxStream<'static, Result<Bytes>>> {
        let path = self.path().ok_or_else(|| internal_datafusion_err!("a spill file has no path"))?;
        let mut reader = self.checksums.reader(File::open(path)?);
        let blocks = std::iter::from_fn(move || reader.next_block().transpose());
        Ok(stream::iter(blocks).map_ok(Bytes::from).err_into().boxed())
    }

    fn open_writer(&self) -> Result<Box<dyn SpillWriter>> {
        Ok(Box::new(CheckedWriter(self.checksums.writer(self.file.open_writer()?))))
    }
}

struct CheckedWriter(ChecksumWriter<Box<dyn SpillWriter>>);

impl Write for CheckedWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl SpillWriter for CheckedWriter {
    fn finish(&mut self) -> Result<()> {
        self.0.file.finish()
    }
}
