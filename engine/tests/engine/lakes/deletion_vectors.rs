//! Deletion vectors: from Delta's descriptor, or Iceberg's position deletes, to the rows that a scan skips.

use super::formats::DELTA;
use super::strategies::damage;
use super::table::TestTable;
use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringArray};
use firesteel_sources::files::deletion_vector::{DeletionVector, RowMask};
use futures::executor::block_on;
use parquet::arrow::ArrowWriter;
use parquet::file::properties::WriterProperties;
use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

const ROWS: u64 = 1 << 34;

type Positions = BTreeSet<u64>;

/// Close to each other, on both sides of the borders of Roaring's containers and buckets.
fn positions() -> impl Strategy<Value = Positions> {
    let start = prop::sample::select(vec![0, (1 << 16) - 4, (1 << 32) - 4, ROWS - 8]);
    btree_set((start, 0..8u64).prop_map(|(start, offset)| start + offset), 0..16)
}

/// The magic number, and Roaring's portable 64-bit format with array containers.
fn bitmap(positions: &Positions) -> Vec<u8> {
    let sorted = Vec::from_iter(positions.iter().copied());
    let buckets = Vec::from_iter(sorted.chunk_by(|a, b| a >> 32 == b >> 32));
    let mut bytes = vec![0xd1, 0xd3, 0x39, 0x64];
    bytes.extend((buckets.len() as u64).to_le_bytes());

    for bucket in buckets {
        let containers = Vec::from_iter(bucket.chunk_by(|a, b| a >> 16 == b >> 16));
        bytes.extend(
            [(bucket[0] >> 32) as u32, 12_346, containers.len() as u32].map(u32::to_le_bytes).concat(),
        );
        for container in &containers {
            bytes.extend(
                [(container[0] >> 16) as u16, container.len() as u16 - 1].map(u16::to_le_bytes).concat(),
            );
        }

        let mut offset = 8 + 8 * containers.len();
        for container in &containers {
            bytes.extend((offset as u32).to_le_bytes());
            offset += 2 * container.len();
        }
        bytes.extend(bucket.iter().flat_map(|position| (*position as u16).to_le_bytes()));
    }
    bytes
}

/// The content of a file with one vector, and where that is.
fn stored(positions: &Positions) -> (Vec<u8>, DeletionVector) {
    let bitmap = bitmap(positions);
    let size = bitmap.len() as u32;
    let file = [&[1][..], &size.to_be_bytes(), &bitmap, &crc32fast::hash(&bitmap).to_be_bytes()].concat();
    (file, DeletionVector::Stored { path: "t/deletes".to_owned(), offset: 1, size: size.into() })
}

/// The store has `file` as `t/deletes`. `None` after an error.
fn skipped_by(mask: RowMask, file: Vec<u8>, rows: u64) -> Option<Positions> {
    let table = TestTable::absent(DELTA);
    block_on(table.put("deletes", file));
    let selection = block_on(mask.selection(&table.delta_log().store, rows)).ok()?;

    let mut skipped = Positions::new();
    let mut start = 0;
    for run in selection.iter() {
        let end = start + run.row_count as u64;
        if run.skip {
            skipped.extend(start..end);
        }
        start = end;
    }
    assert_eq!(start, rows);
    Some(skipped)
}

fn skipped(vector: DeletionVector, file: Vec<u8>, rows: u64) -> Option<Positions> {
    skipped_by(RowMask { deleted: Some(vector), only: None }, file, rows)
}

fn described(storage_type: &str, text: &str) -> firesteel_delta::Result<DeletionVector> {
    let descriptor = json!({
        "storageType": storage_type, "pathOrInlineDv": text, "offset": 4, "sizeInBytes": 44, "cardinality": 6,
    });
    TestTable::absent(DELTA).delta_log().deletion_vector(&serde_json::from_value(descriptor).unwrap())
}

/// The relative one is the example of Delta's protocol.
#[test]
fn a_descriptor_names_its_file() {
    let path = "t/ab/deletion_vector_d2c639aa-8816-431a-aaf6-d3fe2512ff61.bin";
    let at = |path: &str| Ok(DeletionVector::Stored { path: path.to_owned(), offset: 4, size: 44 });

    assert_eq!(described("u", "ab^-aqEH.-t@S}K{vb[*k^"), at(path));
    assert_eq!(described("u", "^-aqEH.-t@S}K{vb[*k^"), at(&path.replace("ab/", "")));
    assert_eq!(described("p", "/other/a%20b.bin"), at("other/a b.bin"));
    assert!(described("x", "^-aqEH.-t@S}K{vb[*k^").is_err());
}

/// The rows of the protocol's example, in the portable format in which Delta's kernel has them.
#[test]
fn an_inline_vector_deletes_its_rows_if_the_file_has_them() {
    let vector = described("i", "^Bg9^0rr910000000000iXQKl0rr91000f55c8Xg0@@D72lkbi5=-{L").unwrap();
    let positions = Positions::from([3, 4, 7, 11, 18, 29]);

    assert_eq!(vector, DeletionVector::Inline(bitmap(&positions)));
    assert_eq!(skipped(vector.clone(), Vec::new(), 30), Some(positions));
    assert_eq!(skipped(vector, Vec::new(), 29), None);
}

proptest! {
    #[test]
    fn a_stored_vector_skips_its_positions_or_is_found_damaged(positions in positions(), damage in damage()) {
        let (file, vector) = stored(&positions);
        let after_damage = skipped(vector.clone(), damage.apply(&file), ROWS);

        prop_assert!(after_damage.is_none_or(|found| found == positions));
        prop_assert_eq!(skipped(vector, file, ROWS), Some(positions));
    }

    #[test]
    fn a_damaged_inline_vector_is_refused_or_fits_the_file(positions in positions(), damage in damage()) {
        let whole = bitmap(&positions);
        let damaged = damage.apply(&whole);
        let is_cut = damaged.len() < whole.len();

        let found = skipped(DeletionVector::Inline(damaged), Vec::new(), ROWS);
        prop_assert!(found.is_none() || !is_cut);
    }

    #[test]
    fn a_descriptor_that_is_no_z85_is_refused(text in "[a-z#é]{0,24}[é~][a-z#]{0,19}") {
        prop_assert!(described("u", &text).is_err());
        prop_assert!(described("i", &text).is_err());
    }

    #[test]
    fn a_change_feed_reads_the_difference_of_two_vectors(
        old in btree_set(0..20u64, 0..12),
        new in btree_set(0..20u64, 0..12),
    ) {
        let inline = |positions| Some(DeletionVector::Inline(bitmap(positions)));
        let mask = RowMask { deleted: inline(&old), only: inline(&new) };
        let unchanged = (0..20).filter(|row| old.contains(row) || !new.contains(row));

        prop_assert_eq!(skipped_by(mask, Vec::new(), 20), Some(unchanged.collect()));
    }

    #[test]
    fn position_deletes_apply_to_their_own_file(deletes in vec(("[abc]", 0..20i64), 1..8)) {
        let paths: ArrayRef = Arc::new(StringArray::from_iter_values(deletes.iter().map(|(path, _)| path)));
        let rows: ArrayRef = Arc::new(Int64Array::from_iter_values(deletes.iter().map(|(_, row)| *row)));
        let batch = RecordBatch::try_from_iter([("file_path", paths), ("pos", rows)]).unwrap();
        let properties = WriterProperties::builder().set_max_row_group_row_count(Some(2)).build();
        let mut writer = ArrowWriter::try_new(Vec::new(), batch.schema(), Some(properties)).unwrap();
        writer.write(&batch).unwrap();

        let paths = vec!["t/deletes".to_owned()];
        let vector = DeletionVector::PositionDeletes { paths, data_file: "b".to_owned() };
        let own = deletes.iter().filter(|(path, _)| path == "b").map(|(_, row)| row.cast_unsigned());
        prop_assert_eq!(skipped(vector, writer.into_inner().unwrap(), 20), Some(own.collect()));
    }
}
