//! Scans of very many files.
//!
//! DataFusion holds a `PartitionedFile` of some 400 bytes for each file of a scan, and copies them all whenever a rule changes the scan.
//! So beyond [`UNBUNDLED_FILES_MAX`] files, one such entry stands for a run of neighbours in a list that all copies share: a *bundle*. To
//! the planner it is one file with the bytes of its members, end to end, which may be cut anywhere. The members take its place when a
//! task's fragment is encoded.

use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileOpenFuture, FileOpener, FileScanConfig};
use datafusion::error::Result;
use datafusion::object_store::ObjectMeta;
use futures::{StreamExt, TryStreamExt, stream};
use std::ops::Range;
use std::sync::Arc;

pub const UNBUNDLED_FILES_MAX: usize = 10_000;
/// A bundle has about this part of a scan's files, or of its bytes. So even whole bundles can be dealt evenly to many tasks.
const BUNDLES: u64 = 2_000;

/// Whether a format can read a range of this file.
pub type IsSplittable = Arc<dyn Fn(&ObjectMeta) -> bool + Send + Sync>;

/// The files of a scan, or ranges of them. Each is made when it is asked for.
#[derive(Clone)]
pub struct FileList {
    len: usize,
    file: Arc<dyn Fn(usize) -> Result<PartitionedFile> + Send + Sync>,
}

/// The extension that makes a `PartitionedFile` a bundle.
struct Bundle {
    list: FileList,
    members: Range<usize>,
}

impl FileList {
    /// `file` is only asked for indexes below `len`, and has the same answer each time.
    pub fn new(len: usize, file: impl Fn(usize) -> Result<PartitionedFile> + Send + Sync + 'static) -> Self {
        Self { len, file: Arc::new(file) }
    }

    /// Of a scan whose bundles have not been cut.
    pub fn of_scan(scan: &FileScanConfig) -> Self {
        let entries = Vec::from_iter(scan.file_groups.iter().flat_map(FileGroup::iter).cloned());
        let mut len = 0;
        let mut firsts = Vec::with_capacity(entries.len());
        for entry in &entries {
            firsts.push(len);
            len += entry.extension::<Bundle>().map_or(1, |bundle| bundle.members.len());
        }

        Self::new(len, move |index| {
            let at = firsts.partition_point(|first| *first <= index) - 1;
            match entries[at].extension::<Bundle>() {
                Some(bundle) => bundle.list.get(bundle.members.start + index - firsts[at]),
                None => Ok(entries[at].clone()),
            }
        })
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get(&self, index: usize) -> Result<PartitionedFile> {
        (self.file)(index)
    }

    pub fn iter(&self) -> impl Iterator<Item = Result<PartitionedFile>> {
        (0..self.len).map(|index| self.get(index))
    }

    pub fn bytes(&self) -> Result<u64> {
        self.iter().try_fold(0u64, |sum, file| Ok(sum.saturating_add(file?.effective_size())))
    }

    /// What a `FileScanConfig` holds of them: the files themselves if they are few, and otherwise bundles.
    ///
    /// A bundle is not sorted as its members are, so a scan of bundles must declare no ordering.
    pub fn entries(&self) -> Result<Vec<PartitionedFile>> {
        self.entries_keeping_together(|_, _| false)
    }

    /// As [`Self::entries`]. No bundle ends between two neighbours that `belong_together`.
    pub fn entries_keeping_together(
        &self,
        belong_together: impl Fn(&PartitionedFile, &PartitionedFile) -> bool,
    ) -> Result<Vec<PartitionedFile>> {
        if self.len <= UNBUNDLED_FILES_MAX {
            return self.iter().collect();
        }

        let files_max = self.len / BUNDLES as usize;
        let bytes_max = self.bytes()? / BUNDLES;
        let mut entries = Vec::new();
        let mut members = 0..0;
        let mut bytes = 0u64;
        let mut last: Option<PartitionedFile> = None;
        for file in self.iter() {
            let file = file?;
            let is_full = members.len() >= files_max || bytes.saturating_add(extent(&file)) > bytes_max;
            if is_full && last.is_some_and(|last| !belong_together(&last, &file)) {
                entries.push(self.bundle(members.clone(), bytes)?);
                members.start = members.end;
                bytes = 0;
            }
            members.end += 1;
            bytes = bytes.saturating_add(extent(&file));
            last = Some(file);
        }
        entries.push(self.bundle(members, bytes)?);
        Ok(entries)
    }

    /// It has the name and the partition values of its first member, so that plans show a file that there is.
    fn bundle(&self, members: Range<usize>, bytes: u64) -> Result<PartitionedFile> {
        let mut first = self.get(members.start)?;
        if members.len() == 1 {
            return Ok(first);
        }
        first.object_meta.size = bytes;
        first.range = None;
        first.statistics = None;
        first.ordering = None;
        Ok(first.with_extension(Bundle { list: self.clone(), members }))
    }
}

/// The room of a member in its bundle. Even an empty one begins somewhere.
fn extent(member: &PartitionedFile) -> u64 {
    member.effective_size().max(1)
}

pub fn is_bundle(entry: &PartitionedFile) -> bool {
    entry.extension::<Bundle>().is_some()
}

pub fn has_bundles(scan: &FileScanConfig) -> bool {
    scan.file_groups.iter().flat_map(FileGroup::iter).any(is_bundle)
}

/// Of a bundle that has been cut it is an estimate.
pub fn file_count(scan: &FileScanConfig) -> usize {
    let count = |entry: &PartitionedFile| {
        let members = entry.extension::<Bundle>().map_or(1, |bundle| bundle.members.len());
        let share = entry.effective_size() as f64 / entry.object_meta.size.max(1) as f64;
        ((members as f64 * share).round() as usize).max(1)
    };
    scan.file_groups.iter().flat_map(FileGroup::iter).map(count).sum()
}

/// The files and ranges that an entry stands for. A member that cannot be split goes with the range in which it begins.
pub fn members(entry: &PartitionedFile, is_splittable: &IsSplittable) -> Result<Vec<PartitionedFile>> {
    let Some(bundle) = entry.extension::<Bundle>() else { return Ok(vec![entry.clone()]) };
    let (from, to) = entry.range();
    let mut found = Vec::new();
    let mut end = 0u64;
    for index in bundle.members.clone() {
        let start = end;
        if start >= to {
            break;
        }
        let member = bundle.list.get(index)?;
        end = start.saturating_add(extent(&member));

        let is_cut = end > from && (start < from || end > to);
        if is_cut && is_splittable(&member.object_meta) {
            let (offset, _) = member.range();
            let in_file = |position: u64| (offset + position - start) as i64;
            found.push(member.with_range(in_file(start.max(from)), in_file(end.min(to))));
        } else if start >= from {
            found.push(member);
        }
    }
    Ok(found)
}

/// The same scan with the members in the place of each bundle.
pub fn unbundled(scan: &FileScanConfig, is_splittable: &IsSplittable) -> Result<FileScanConfig> {
    let mut scan = scan.clone();
    for group in scan.file_groups.iter_mut().filter(|group| group.iter().any(is_bundle)) {
        let files = group.iter().map(|entry| members(entry, is_splittable)).collect::<Result<Vec<_>>>()?;
        *group = FileGroup::new(files.into_iter().flatten().collect());
    }
    Ok(scan)
}

/// For a scan that runs in the process that has planned it. `opener` makes the opener of a scan without bundles.
pub fn opening_bundles(
    scan: &FileScanConfig,
    is_splittable: IsSplittable,
    opener: impl FnOnce(&FileScanConfig) -> Result<Arc<dyn FileOpener>>,
) -> Result<Arc<dyn FileOpener>> {
    if !has_bundles(scan) {
        return opener(scan);
    }
    // Nothing is read ahead then.
    let mut without_files = scan.clone();
    without_files.file_groups.clear();
    Ok(Arc::new(BundleOpener { files: opener(&without_files)?, is_splittable }))
}

struct BundleOpener {
    files: Arc<dyn FileOpener>,
    is_splittable: IsSplittable,
}

impl FileOpener for BundleOpener {
    fn open(&self, entry: PartitionedFile) -> Result<FileOpenFuture> {
        let files = Arc::clone(&self.files);
        let open = move |member| {
            let opening = files.open(member);
            async move { opening?.await }
        };
        let batches = stream::iter(members(&entry, &self.is_splittable)?).then(open).try_flatten().boxed();
        Ok(Box::pin(std::future::ready(Ok(batches))))
    }
}
