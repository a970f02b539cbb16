//! One wide table, `visits`, and queries that read little of it or find few rows in it: the work that ClickBench stands for.

mod columns;

use columns::Visit;
use parquet::basic::Compression;
use parquet::file::properties::WriterProperties;
use std::path::Path;

const ROWS_AT_SCALE_1: f64 = 2e6;
const FILES: usize = 2;
const ROW_GROUP_ROWS: usize = 256 * 1024;

pub fn queries() -> Vec<String> {
    include_str!("queries.sql").split_terminator(";\n").map(|text| text.trim().to_owned()).collect()
}

/// Writes `DIR/visits/*.parquet`, unless that is there.
pub fn write(dir: &Path, scale: f64) {
    let (target, partial) = (dir.join("visits"), dir.join(".visits.partial"));
    if target.exists() {
        return;
    }
    std::fs::create_dir_all(&partial).expect("the target directory is writable");
    let rows = (ROWS_AT_SCALE_1 * scale) as usize;
    let columns = columns::all();
    let fields: Vec<String> = columns.iter().map(|column| column.field.clone()).collect();
    let cell = |column: usize, row| (columns[column].value)(Visit { row: row as u64, rows: rows as u64 });
    for file in 0..FILES {
        let (first, end) = (rows * file / FILES, rows * (file + 1) / FILES);
        let groups: Vec<_> = (first..end)
            .step_by(ROW_GROUP_ROWS)
            .map(|first| first..end.min(first + ROW_GROUP_ROWS))
            .collect();
        let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
        let path = partial.join(format!("visits.{}.parquet", file + 1));
        crate::parquet::write(&path, &fields, properties, &groups, &cell)
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
    std::fs::rename(partial, target).expect("the table gets its name");
}
