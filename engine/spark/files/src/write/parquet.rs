//! How rows are laid out in a Parquet file.

use crate::instants::whole_millis;
use crate::scan::{ROW_METADATA, field_id};
use crate::{Files, options};
use arrow::array::{ArrayRef, AsArray, BinaryArray, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType as Arrow, Field as ArrowField, FieldRef, Schema, SchemaRef, TimeUnit};
use datafusion::error::Result;
use datafusion::object_store::buffered::BufWriter;
use datafusion::parquet::arrow::arrow_writer::ArrowWriterOptions;
use datafusion::parquet::arrow::{ArrowSchemaConverter, AsyncArrowWriter, PARQUET_FIELD_ID_META_KEY};
use datafusion::parquet::basic::{Compression, ConvertedType, Type as Physical};
use datafusion::parquet::file::metadata::{KeyValue, ParquetMetaData};
use datafusion::parquet::file::properties::WriterProperties;
use datafusion::parquet::schema::types::{SchemaDescriptor, Type, TypePtr};
use firesteel_parquet::footer::rebuilt;
use firesteel_parquet::{INVALID_UTF8_KEY, map_fields};
use firesteel_sources::columnar::{evolve, map_leaves};
use firesteel_sources::invalid_utf8;
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A quarter of Spark's. Each open writer holds its row group outside of the pool, twice while it flushes, and so does each reader.
const GROUP_BYTES: usize = 32 << 20;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Layout {
    has_millis: bool,
    is_legacy: bool,
    has_field_ids: bool,
    /// What a row group may take in memory.
    group_bytes: Option<usize>,
    page_bytes: Option<usize>,
    lacks_dictionaries: bool,
}

impl Layout {
    pub fn of(options: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        // Spark hands these to Hadoop's writer, so settings of the same names count, too.
        let hadoop = |name: &str| {
            let setting = || files.settings.get(name).or(files.settings.get(&format!("spark.hadoop.{name}")));
            options.get(name).or_else(setting)
        };
        let bytes = |name: &str| {
            let invalid = || options::invalid(format!("{name} has to be a positive number of bytes"));
            let parse =
                |text: &String| text.trim().parse().ok().filter(|bytes| *bytes > 0).ok_or_else(invalid);
            hadoop(name).map(parse).transpose()
        };
        Ok(Self {
            has_millis: files.is("spark.sql.parquet.outputTimestampType", "TIMESTAMP_MILLIS"),
            is_legacy: files.flag("spark.sql.parquet.writeLegacyFormat", false),
            has_field_ids: files.flag("spark.sql.parquet.fieldId.write.enabled", true),
            group_bytes: bytes("parquet.block.size")?,
            page_bytes: bytes("parquet.page.size")?,
            lacks_dictionaries: hadoop("parquet.enable.dictionary")
                .is_some_and(|on| on.eq_ignore_ascii_case("false")),
        })
    }

    /// For a table format, which says itself how types are stored.
    pub fn with_standard_types(self) -> Self {
        Self { has_millis: false, is_legacy: false, ..self }
    }

    fn stored_fields(&self, fields: &[FieldRef], columns: &[Field]) -> Vec<FieldRef> {
        let stored = |(field, column): (&FieldRef, &Field)| {
            let id = field_id(column).filter(|_| self.has_field_ids);
            let metadata = id.map(|id| (PARQUET_FIELD_ID_META_KEY.to_owned(), id.to_string()));
            let stored = self.stored(field, &column.data_type);
            Arc::new(stored.with_metadata(metadata.into_iter().collect()))
        };
        fields.iter().zip(columns).map(stored).collect()
    }

    /// The field as the file has it.
    fn stored(&self, field: &FieldRef, data_type: &DataType) -> ArrowField {
        let inner = |field: &FieldRef, data_type: &DataType| Arc::new(self.stored(field, data_type));
        let stored = match (field.data_type(), data_type) {
            (Arrow::Timestamp(_, zone @ Some(_)), _) if self.has_millis => {
                Arrow::Timestamp(TimeUnit::Millisecond, zone.clone())
            }
            (_, DataType::YearMonthInterval { .. }) => Arrow::Int32,
            (Arrow::Struct(parts), DataType::Variant) => {
                Arrow::Struct(parts.iter().map(|part| part.as_ref().clone().with_nullable(false)).collect())
            }
            (Arrow::Struct(fields), DataType::Struct(columns)) => {
                Arrow::Struct(self.stored_fields(fields, columns).into())
            }
            (Arrow::List(item), DataType::Array { element, .. }) => Arrow::List(inner(item, element)),
            (Arrow::Map(entry, is_sorted), DataType::Map { key, value, .. })
                if let Arrow::Struct(parts) = entry.data_type() =>
            {
                let parts = parts.iter().zip([key, value]).map(|(part, data_type)| inner(part, data_type));
                let entry = entry.as_ref().clone().with_data_type(Arrow::Struct(parts.collect()));
                Arrow::Map(Arc::new(entry), *is_sorted)
            }
            (other, _) => other.clone(),
        };
        field.as_ref().clone().with_data_type(stored)
    }
}

pub struct Writer {
    writer: AsyncArrowWriter<BufWriter>,
    schema: SchemaRef,
    /// The same with bytes for strings, which need not be UTF-8 in a file.
    of_bytes: SchemaRef,
    has_invalid_text: bool,
    has_millis: bool,
    group_bytes: usize,
}

impl Writer {
    /// `rows` and `columns` are the same schema as Arrow and Spark have it.
    pub fn new(
        output: BufWriter,
        rows: &Schema,
        columns: Vec<Field>,
        compression: Compression,
        layout: &Layout,
    ) -> Result<Self> {
        let schema = Arc::new(Schema::new(layout.stored_fields(rows.fields(), &columns)));
        let row = KeyValue::new(ROW_METADATA.to_owned(), DataType::Struct(columns).json());
        Self::with_schema(output, schema, Some(vec![row]), compression, layout)
    }

    /// `schema` is that of the file, with its field ids.
    pub fn with_schema(
        output: BufWriter,
        schema: SchemaRef,
        metadata: Option<Vec<KeyValue>>,
        compression: Compression,
        layout: &Layout,
    ) -> Result<Self> {
        let mut properties = WriterProperties::builder()
            .set_compression(compression)
            .set_dictionary_enabled(!layout.lacks_dictionaries)
            .set_key_value_metadata(metadata);
        if let Some(bytes) = layout.page_bytes {
            properties = properties.set_data_page_size_limit(bytes);
        }
        // Lists and maps are called as the format says, not as Arrow does.
        let mut stored = ArrowSchemaConverter::new().with_coerce_types(true).convert(&schema)?;
        if layout.is_legacy {
            let root = stored.root_schema_ptr();
            stored = SchemaDescriptor::new(legacy(&root, root.name())?);
        }
        let options = ArrowWriterOptions::new()
            .with_properties(properties.build())
            .with_parquet_schema(stored)
            .with_skip_arrow_metadata(true);
        let as_bytes = &mut |leaf: &Arrow| if *leaf == Arrow::Utf8 { Arrow::Binary } else { leaf.clone() };
        let of_bytes = Arc::new(Schema::new(map_fields(schema.fields(), as_bytes)));
        let writer = AsyncArrowWriter::try_new_with_options(output, Arc::clone(&of_bytes), options)?;
        let group_bytes = layout.group_bytes.unwrap_or(GROUP_BYTES);
        Ok(Self {
            writer,
            schema,
            of_bytes,
            has_invalid_text: false,
            has_millis: layout.has_millis,
            group_bytes,
        })
    }

    pub async fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        let stored = |(column, field): (&ArrayRef, &FieldRef)| match self.has_millis {
            true => evolve(&whole_millis(column, false)?, field.data_type(), true),
            false => evolve(column, field.data_type(), true),
        };
        let columns: Vec<_> =
            rows.columns().iter().zip(self.schema.fields()).map(stored).collect::<Result<_>>()?;

        let mut written = Vec::with_capacity(columns.len());
        for ((column, field), to) in columns.iter().zip(self.schema.fields()).zip(self.of_bytes.fields()) {
            let bytes = evolve(column, to.data_type(), true)?;
            let is_invalid = invalid_utf8::has_escapes(column);
            self.has_invalid_text |= is_invalid;
            written.push(if is_invalid { unescaped(&bytes, field)? } else { bytes });
        }

        let count = RecordBatchOptions::new().with_row_count(Some(rows.num_rows()));
        self.writer
            .write(&RecordBatch::try_new_with_options(Arc::clone(&self.of_bytes), written, &count)?)
            .await?;
        if self.writer.in_progress_size() > self.group_bytes {
            self.writer.flush().await?;
        }
        Ok(())
    }

    /// About how large the file would be if it were closed now.
    pub fn bytes(&self) -> u64 {
        (self.writer.bytes_written() + self.writer.in_progress_size()) as u64
    }

    /// Gives the footer and the size.
    pub async fn close(mut self) -> Result<(ParquetMetaData, u64)> {
        if self.has_invalid_text {
            self.writer
                .append_key_value_metadata(KeyValue::new(INVALID_UTF8_KEY.to_owned(), "true".to_owned()));
        }
        Ok((self.writer.finish().await?, self.writer.bytes_written() as u64))
    }
}

/// The column with the bytes that its strings stand for. `field` says which of its leaves have been strings.
fn unescaped(column: &ArrayRef, field: &FieldRef) -> Result<ArrayRef> {
    let mut are_strings = Vec::new();
    map_fields(&[Arc::clone(field)].into(), &mut |leaf| {
        are_strings.push(*leaf == Arrow::Utf8);
        leaf.clone()
    });

    let mut are_strings = are_strings.into_iter();
    map_leaves(column, &mut |leaf| match (are_strings.next(), leaf.as_binary_opt::<i32>()) {
        (Some(true), Some(strings)) => {
            let bytes = |text| invalid_utf8::unescape(&invalid_utf8::kept(text)).into_owned();
            Ok(Arc::new(strings.iter().map(|text| text.map(bytes)).collect::<BinaryArray>()) as ArrayRef)
        }
        _ => Ok(Arc::clone(leaf)),
    })
}

/// The layout of Spark 1.4 and old Hive: every decimal is bytes, and a list is a `bag` of `array`.
fn legacy(node: &TypePtr, name: &str) -> Result<TypePtr> {
    let info = node.get_basic_info();
    let children = match (node.is_group(), info.converted_type()) {
        (false, ConvertedType::DECIMAL) => {
            let precision = node.get_precision();
            let bits = (10f64.powi(precision).log2() + 1.0).ceil() as i32;
            let decimal = Type::primitive_type_builder(name, Physical::FIXED_LEN_BYTE_ARRAY)
                .with_repetition(info.repetition())
                .with_logical_type(info.logical_type_ref().cloned())
                .with_length((bits + 7) / 8)
                .with_precision(precision)
                .with_scale(node.get_scale())
                .with_id(info.has_id().then(|| info.id()));
            return Ok(Arc::new(decimal.build()?));
        }
        (false, _) => Vec::new(),
        (true, ConvertedType::LIST) => {
            let bag = |list: &TypePtr| {
                let elements = list.get_fields().iter().map(|element| legacy(element, "array"));
                Ok(rebuilt(list, "bag", elements.collect::<Result<_>>()?)?)
            };
            node.get_fields().iter().map(bag).collect::<Result<_>>()?
        }
        (true, _) => {
            node.get_fields().iter().map(|child| legacy(child, child.name())).collect::<Result<_>>()?
        }
    };
    Ok(rebuilt(node, name, children)?)
}
