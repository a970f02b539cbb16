//! Bundles of files, however they are cut, stand for each byte once.

use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileGroupPartitioner};
use firesteel_operators::file_lists::{FileList, IsSplittable, UNBUNDLED_FILES_MAX, is_bundle, members};
use std::sync::Arc;

const FILES: usize = UNBUNDLED_FILES_MAX + 777;

fn list(len: usize, size: fn(u64) -> u64) -> FileList {
    FileList::new(len, move |index| Ok(PartitionedFile::new(index.to_string(), size(index as u64))))
}

fn number(file: &PartitionedFile) -> usize {
    file.path().as_ref().parse().unwrap()
}

#[test]
fn few_files_are_not_bundled() {
    for len in [0, 1, UNBUNDLED_FILES_MAX] {
        let entries = list(len, |_| 5).entries().unwrap();
        assert_eq!((entries.len(), entries.iter().any(is_bundle)), (len, false));
    }
}

#[test]
fn each_byte_is_read_once_and_only_splittable_files_are_split() {
    let sizes: [fn(u64) -> u64; 4] = [
        |_| 1,
        |index| 1 + index * 7919 % 1000,
        |index| if index % 4001 == 0 { 1 << 30 } else { 900 },
        |index| 1 << (index % 31),
    ];
    let is_splittable: IsSplittable = Arc::new(|file| !file.location.as_ref().ends_with(['1', '3', '7']));
    for size in sizes {
        let entries = list(FILES, size).entries().unwrap();
        assert!(entries.len() < FILES / 2, "{} entries", entries.len());

        // A reader cuts an entry that is a file only if that is splittable.
        let (cut, whole): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|entry| is_bundle(entry) || is_splittable(&entry.object_meta));
        let mut groups = vec![FileGroup::new(cut)];
        // The planner cuts for partitions, and the pieces again for tasks.
        for pieces in [3, 1001] {
            let partitioner =
                FileGroupPartitioner::new().with_target_partitions(pieces).with_repartition_file_min_size(0);
            groups = partitioner.repartition_file_groups(&groups).unwrap();

            let mut read_up_to = vec![0; FILES];
            for entry in groups.iter().flat_map(FileGroup::iter).chain(&whole) {
                for file in members(entry, &is_splittable).unwrap() {
                    let (start, end) = file.range();
                    assert!(file.range.is_none() || is_splittable(&file.object_meta), "{file:?}");
                    assert_eq!(std::mem::replace(&mut read_up_to[number(&file)], end), start, "{file:?}");
                }
            }
            assert_eq!(read_up_to, Vec::from_iter((0..FILES as u64).map(size)));
        }
    }
}

#[test]
fn files_that_belong_together_are_in_one_bundle() {
    let partition = |file: &PartitionedFile| number(file) / 32;
    let entries = list(FILES, |_| 9).entries_keeping_together(|a, b| partition(a) == partition(b)).unwrap();
    assert_eq!(Vec::from_iter(entries.iter().map(number)), Vec::from_iter((0..FILES).step_by(32)));
}
