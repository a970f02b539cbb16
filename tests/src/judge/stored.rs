//! The Parquet files of keyed tables.

use crate::parquet::Value;
use firesteel_judge::keyed::kinds::Class;
use firesteel_judge::keyed::layout::{Codec, Layout, Statistics, Stored};
use firesteel_judge::tables::{Row, Table};
use parquet::basic::{Compression, ZstdLevel};
use parquet::file::properties::{EnabledStatistics, WriterProperties, WriterVersion};
use parquet::schema::types::ColumnPath;
use std::path::Path;

pub fn write(path: &Path, table: &Table, rows: &[Row]) {
    let layout = table.layout.as_ref().expect("a keyed table");
    let columns = || table.columns.iter().map(|(name, _)| *name).zip(&layout.columns);
    let fields: Vec<String> = columns().map(|(name, stored)| stored.field(name)).collect();
    let group_rows = table.row_group as usize;
    let groups: Vec<_> =
        (0..rows.len()).step_by(group_rows).map(|first| first..rows.len().min(first + group_rows)).collect();
    let cell = |column: usize, row: usize| Some(value(&layout.columns[column], rows[row][column].as_ref()?));
    crate::parquet::write(path, &fields, properties(layout, columns()), &groups, &cell)
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
}

fn properties<'a>(layout: &Layout, columns: impl Iterator<Item = (&'a str, &'a Stored)>) -> WriterProperties {
    let mut properties = WriterProperties::builder()
        .set_writer_version(if layout.has_pages_v2 {
            WriterVersion::PARQUET_2_0
        } else {
            WriterVersion::PARQUET_1_0
        })
        // Limits are looked at after each batch. Pages of long values end early, so that those of all columns do not begin together.
        .set_write_batch_size(layout.page_rows.div_ceil(3))
        .set_data_page_row_count_limit(layout.page_rows)
        .set_data_page_size_limit(layout.page_rows * 5)
        .set_statistics_enabled(match layout.statistics {
            Statistics::Pages => EnabledStatistics::Page,
            Statistics::RowGroups => EnabledStatistics::Chunk,
            Statistics::None => EnabledStatistics::None,
        })
        .set_offset_index_disabled(layout.statistics == Statistics::None)
        .set_bloom_filter_enabled(layout.has_bloom_filters);
    for (name, stored) in columns {
        let path = || ColumnPath::from(name);
        let compression = match stored.codec {
            Codec::Snappy => Compression::SNAPPY,
            Codec::Zstd => Compression::ZSTD(ZstdLevel::default()),
            Codec::None => Compression::UNCOMPRESSED,
        };
        properties = properties
            .set_column_compression(path(), compression)
            .set_column_encoding(path(), stored.encoding.parse().expect("an encoding"))
            .set_column_dictionary_enabled(path(), stored.dictionary_bytes.is_some())
            .set_column_dictionary_page_size_limit(path(), stored.dictionary_bytes.unwrap_or(1));
    }
    properties.build()
}

fn value(stored: &Stored, cell: &str) -> Value {
    let number = || cell.parse::<i128>().expect("a whole number");
    match stored.kind.class {
        Class::Text { .. } => Value::Bytes(cell.into()),
        Class::Binary { .. } => Value::Bytes(cell.chars().map(|byte| byte as u8).collect()),
        Class::Float => Value::Float(cell.parse().expect("a number")),
        Class::Timestamp | Class::Instant if stored.storage.contains("NANOS") => {
            Value::Int(number() * 1_000_000)
        }
        Class::Timestamp | Class::Instant if !stored.storage.contains("MILLIS") => {
            Value::Int(number() * 1000)
        }
        _ => Value::Int(number()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_judge::choices::Choices;
    use parquet::file::reader::{FileReader, SerializedFileReader};
    use std::collections::BTreeSet;

    #[test]
    fn files_have_many_pages_of_every_kind() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (mut seen, mut pages_max) = (BTreeSet::new(), 0);
        for table in
            (0..4).flat_map(|seed| firesteel_judge::keyed::tables(&mut Choices::seeded(seed)).split_off(1))
        {
            write(file.path(), &table, &table.rows);
            let reader = SerializedFileReader::new(file.reopen().unwrap()).unwrap();
            let group = reader.get_row_group(0).unwrap();
            for column in 0..group.num_columns() {
                let pages = group.get_column_page_reader(column).unwrap().map(Result::unwrap);
                let pages: Vec<String> =
                    pages.map(|page| format!("{} {}", page.page_type(), page.encoding())).collect();
                seen.extend(pages.windows(2).map(|pair| pair.join(", ")));
                pages_max = pages.len().max(pages_max);
            }
        }
        for page in ["DATA_PAGE", "DATA_PAGE_V2"] {
            for (first, second) in
                [("RLE_DICTIONARY", "RLE_DICTIONARY"), ("RLE_DICTIONARY", "PLAIN"), ("PLAIN", "PLAIN")]
            {
                assert!(seen.contains(&format!("{page} {first}, {page} {second}")), "{seen:#?}");
            }
        }
        assert!(pages_max > 10);
    }
}
