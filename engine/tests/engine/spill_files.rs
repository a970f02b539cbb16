//! What comes back from a temporary file is what was written, or an error that a retry may mend.

use crate::sql::Sql;
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::physical_plan::execute_stream;
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_engine::tasks::classify;
use firesteel_proto::v1::task_failure::Kind;
use firesteel_runtime::plans::tuned::with_bounded_memory;
use firesteel_runtime::spill_files::disk_manager;
use firesteel_sources::files::checksums::Checksums;
use futures::TryStreamExt;
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

const BLOCK: usize = 64 << 10;

fn read_back(checksums: &Checksums, file: &[u8]) -> Result<Vec<u8>, ErrorKind> {
    let mut bytes = Vec::new();
    checksums.reader(file).read_to_end(&mut bytes).map_err(|error| error.kind())?;
    Ok(bytes)
}

#[test]
fn a_changed_bit_a_cut_and_swapped_blocks_are_noticed() {
    let content = Vec::from_iter((0..2 * BLOCK + 77).map(|at| (at % 251) as u8));
    let checksums = Checksums::default();
    assert_eq!(read_back(&checksums, &[]), Ok(Vec::new()));
    let mut writer = checksums.writer(Vec::new());
    content.chunks(50_001).for_each(|part| writer.write_all(part).unwrap());
    assert!(read_back(&checksums, &writer.file) == Ok(content.clone()));

    let flipped = |at: usize| [&content[..at], &[content[at] ^ 1], &content[at + 1..]].concat();
    let swapped = [&content[BLOCK..2 * BLOCK], &content[..BLOCK], &content[2 * BLOCK..]].concat();
    let cut = content[..BLOCK].to_vec();
    for damaged in [flipped(0), flipped(BLOCK), flipped(content.len() - 1), swapped, cut, Vec::new()] {
        assert_eq!(read_back(&checksums, &damaged).err(), Some(ErrorKind::InvalidData));
    }
}

/// DataFusion's repartitioning does that.
#[test]
fn a_file_may_be_read_while_it_grows() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let checksums = Checksums::default();
    let mut writer = checksums.writer(file.as_file());
    let mut reader = checksums.reader(file.reopen().unwrap());
    for part in [b"first", b"later"] {
        writer.write_all(part).unwrap();
        assert_eq!(reader.next_block().unwrap().unwrap(), part);
        assert_eq!(reader.next_block().unwrap(), None);
    }
}

/// Returns how many files there are.
fn flip_a_late_bit_of_each_spill(scratch: &Path) -> usize {
    let entries = |directory: &Path| std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let flip = |path| {
        let file = std::fs::File::options().read(true).write(true).open(path).unwrap();
        let at = file.metadata().unwrap().len() - 1000;
        let mut byte = [0];
        file.read_exact_at(&mut byte, at).unwrap();
        file.write_all_at(&[byte[0] ^ 1], at).unwrap();
    };
    entries(scratch).flat_map(|directory| entries(&directory)).map(flip).count()
}

#[tokio::test]
async fn a_damaged_spill_fails_its_task_for_another_attempt() {
    const SORT: &str = "SELECT id FROM range(1500000) ORDER BY id * 7919 % 1000003";
    const WINDOW: &str = "SELECT id, count(*) OVER () FROM range(1500000)";
    for (query, has_our_operators) in [(SORT, false), (SORT, true), (WINDOW, true)] {
        let scratch = tempfile::tempdir().unwrap();
        let disk = disk_manager(scratch.path(), u64::MAX).unwrap();
        let runtime =
            RuntimeEnvBuilder::new().with_memory_limit(8 << 20, 1.0).with_disk_manager_builder(disk);
        let config =
            SessionConfig::new().with_target_partitions(1).with_sort_spill_reservation_bytes(2 << 20);
        let context = Sql::of(SessionContext::new_with_config_rt(config, runtime.build_arc().unwrap()));
        let plan = context.plan(query).await;
        let plan = if has_our_operators { with_bounded_memory(plan).unwrap() } else { plan };

        let mut batches = execute_stream(plan, context.task_ctx()).unwrap();
        batches.try_next().await.unwrap().unwrap();
        assert!(flip_a_late_bit_of_each_spill(scratch.path()) > 0, "{query}");
        let failure = classify(&batches.try_for_each(async |_| Ok(())).await.expect_err(query));
        assert_eq!(failure.kind(), Kind::Retryable, "{query}: {}", failure.message);
        assert!(failure.message.contains("from the disk damaged"), "{query}: {}", failure.message);
    }
}
