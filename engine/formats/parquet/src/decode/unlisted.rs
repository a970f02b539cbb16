//! Pages in an encoding that the footer does not list, so that this decoder has taken their file by mistake.
//! The library decodes the values of such a page, and they are laid out as a plain page has them.

use super::corrupt;
use bytes::Bytes;
use parquet::basic::{Encoding, Repetition};
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::{AsBytes, DataType};
use parquet::errors::Result;
use parquet::schema::types::{ColumnDescriptor, Type};
use std::sync::Arc;

struct OnePage(Option<Page>);

impl Iterator for OnePage {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.take().map(Ok)
    }
}

impl PageReader for OnePage {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        Ok(self.0.take())
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        Ok(None)
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.0 = None;
        Ok(())
    }
}

/// `count` is that of the values that are not NULL.
pub fn as_plain(values: Bytes, count: usize, encoding: Encoding, column: &ColumnDescriptor) -> Result<Bytes> {
    let required = Type::primitive_type_builder(column.name(), column.physical_type())
        .with_repetition(Repetition::REQUIRED)
        .with_length(column.type_length());
    let required = ColumnDescriptor::new(Arc::new(required.build()?), 0, 0, column.path().clone());
    let page = Page::DataPage {
        buf: values,
        num_values: count as u32,
        encoding,
        def_level_encoding: Encoding::RLE,
        rep_level_encoding: Encoding::RLE,
        statistics: None,
    };

    match get_column_reader(Arc::new(required), Box::new(OnePage(Some(page)))) {
        ColumnReader::Int32ColumnReader(reader) => Ok(decoded(reader, count)?.concat().into()),
        ColumnReader::Int64ColumnReader(reader) => Ok(decoded(reader, count)?.concat().into()),
        ColumnReader::FloatColumnReader(reader) => Ok(decoded(reader, count)?.concat().into()),
        ColumnReader::DoubleColumnReader(reader) => Ok(decoded(reader, count)?.concat().into()),
        ColumnReader::FixedLenByteArrayColumnReader(reader) => Ok(decoded(reader, count)?.concat().into()),
        ColumnReader::ByteArrayColumnReader(reader) => {
            let counted = |value: Vec<u8>| (value.len() as u32).to_le_bytes().into_iter().chain(value);
            Ok(decoded(reader, count)?.into_iter().flat_map(counted).collect())
        }
        _ => Err(corrupt("a page has an encoding that its type lacks")),
    }
}

fn decoded<T: DataType>(mut reader: ColumnReaderImpl<T>, count: usize) -> Result<Vec<Vec<u8>>> {
    let mut values = Vec::new();
    reader.read_records(count, None, None, &mut values)?;
    Ok(values.iter().map(|value| value.as_bytes().to_vec()).collect())
}
