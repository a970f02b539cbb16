//! Manifests and manifest lists, in the formats 2 and 3. Pure.

use crate::metadata::{PartitionSpec, Snapshot, TableMetadata};
use crate::schema::{self, int};
use firesteel_lake::avro::{self, Value};
use firesteel_lake::row_deletes::{DELETED_PATH_ID, RowDeletes};
use firesteel_lake::{ColumnStatistics, DataFile, Datum, DeleteKind, PartitionField, Transform, definition};
use firesteel_types::DataType;
use serde_json::{Value as Json, json};
use std::collections::HashMap;
use std::sync::Arc;

pub const EXISTING: i64 = 0;
pub const ADDED: i64 = 1;
pub const DELETED: i64 = 2;

const FIRST_ROW_ID: &str = "first_row_id";

type Result<T> = std::result::Result<T, String>;

/// An entry of a manifest list.
#[derive(Debug, Clone)]
pub struct ManifestFile {
    pub path: String,
    pub length: u64,
    pub spec_id: i32,
    pub has_deletes: bool,
    pub sequence_number: i64,
    pub record: Value,
}

impl ManifestFile {
    pub fn of(mut record: Value) -> Result<Self> {
        for kind in ["added", "existing", "deleted"] {
            // Older writers call them so.
            if let Some(count) = record.get(&format!("{kind}_data_files_count")).long() {
                record.set(&format!("{kind}_files_count"), count.into());
            }
        }
        // Format 1 lacks these.
        for name in ["content", "sequence_number", "min_sequence_number"] {
            if *record.get(name) == Value::Null {
                record.set(name, 0.into());
            }
        }
        let all = || {
            Some(Self {
                path: record.get("manifest_path").text()?.to_owned(),
                length: record.get("manifest_length").count()?,
                spec_id: record.get("partition_spec_id").int()?,
                has_deletes: record.get("content").long()? != 0,
                sequence_number: record.get("sequence_number").long()?,
                record: record.clone(),
            })
        };
        all().ok_or_else(|| "a manifest lacks its path, length or spec".to_owned())
    }

    pub fn first_row_id(&self) -> Option<i64> {
        self.record.get(FIRST_ROW_ID).long()
    }

    pub fn may_have_live_files(&self) -> bool {
        ["added_files_count", "existing_files_count"]
            .iter()
            .any(|name| self.record.get(name).long() != Some(0))
    }

    /// The entries of live files among its records, with what they inherit from it.
    pub fn live(&self, mut entries: Vec<Value>) -> Vec<Value> {
        entries.retain(|entry| entry.get("status").long() != Some(DELETED));
        let mut next_row_id = self.first_row_id();
        for entry in &mut entries {
            if let Some(next) = &mut next_row_id
                && *entry.get("data_file").get(FIRST_ROW_ID) == Value::Null
            {
                let mut file = entry.get("data_file").clone();
                file.set(FIRST_ROW_ID, (*next).into());
                *next = next.saturating_add(file.get("record_count").long().unwrap_or(0));
                entry.set("data_file", file);
            }

            let is_added = entry.get("status").long() == Some(ADDED) || self.sequence_number == 0;
            for name in ["sequence_number", "file_sequence_number"] {
                if is_added && *entry.get(name) == Value::Null {
                    entry.set(name, self.sequence_number.into());
                }
            }
            if *entry.get("snapshot_id") == Value::Null {
                entry.set("snapshot_id", self.record.get("added_snapshot_id").clone());
            }
        }
        entries
    }
}

/// A live file of a manifest.
#[derive(Debug)]
pub struct ManifestEntry {
    pub file: Arc<DataFile>,
    /// Of the snapshot that has added it.
    pub snapshot_id: Option<i64>,
    /// `None` for a data file.
    pub deletes: Option<DeleteKind>,
    /// The one data file that its deletes are of, if that is known.
    pub referenced: Option<String>,
    /// Why it cannot be read.
    pub unsupported: Option<String>,
}

/// Reads and writes the manifests of one partition spec.
pub struct ManifestCodec<'a> {
    metadata: &'a TableMetadata,
    spec: &'a PartitionSpec,
    partitioning: Arc<[PartitionField]>,
    /// Of the partition fields.
    avro_names: Vec<Arc<str>>,
    types: &'a HashMap<i32, DataType>,
}

impl<'a> ManifestCodec<'a> {
    pub fn new(metadata: &'a TableMetadata, types: &'a HashMap<i32, DataType>, spec_id: i32) -> Result<Self> {
        let spec = metadata.spec(spec_id).ok_or(format!("the table has no partition spec {spec_id}"))?;
        Ok(Self {
            metadata,
            spec,
            partitioning: spec.partitioning().into(),
            avro_names: avro_names(spec),
            types,
        })
    }

    fn partition(&self, file: &Value) -> Result<Vec<Datum>> {
        let values = file.get("partition").fields();
        let datum = |(field, (_, value)): (&PartitionField, &(_, Value))| match (
            value,
            self.types.get(&field.source_id),
        ) {
            (Value::Null, _) => Some(Datum::Null),
            (Value::Boolean(on), _) => Some(Datum::Boolean(*on)),
            (Value::Long(number), _) => Some(Datum::Long(*number)),
            (Value::Double(number), _) => Some(Datum::double(*number)),
            (Value::Text(text), _) => Some(Datum::Text(text.clone())),
            (Value::Bytes(bytes), Some(DataType::Decimal { .. })) => Datum::decimal(bytes),
            (Value::Bytes(bytes), _) => Some(Datum::Bytes(bytes.clone())),
            (Value::List(_) | Value::Record(_), _) => None,
        };
        let partition: Option<Vec<_>> = self.partitioning.iter().zip(values).map(datum).collect();
        partition
            .filter(|_| values.len() == self.partitioning.len())
            .ok_or_else(|| "a partition does not fit its spec".to_owned())
    }

    pub fn decode(&self, entry: &Value) -> Result<ManifestEntry> {
        let (file, missing) = (entry.get("data_file"), |name: &str| format!("an entry lacks its {name}"));
        let count = |name: &str| file.get(name).count().ok_or_else(|| missing(name));
        let by_id = |name: &str| -> HashMap<i32, &Value> {
            file.get(name)
                .items()
                .iter()
                .filter_map(|pair| Some((pair.get("key").int()?, pair.get("value"))))
                .collect()
        };
        let (nulls, lower, upper) =
            (by_id("null_value_counts"), by_id("lower_bounds"), by_id("upper_bounds"));
        let of_column = |(id, data_type): (&i32, &DataType)| {
            let bound = |all: &HashMap<i32, &Value>| decode_bound(all.get(id)?.bytes()?, data_type);
            let (nulls, bounds) =
                (nulls.get(id).and_then(|count| count.count()), bound(&lower).zip(bound(&upper)));
            (nulls.is_some() || bounds.is_some()).then_some(ColumnStatistics { id: *id, nulls, bounds })
        };
        let format = file.get("file_format").text().unwrap_or_default().to_uppercase();
        let deletes = match (file.get("content").long().unwrap_or(0), format.as_str()) {
            (0, _) => None,
            (1, "PUFFIN") => Some(DeleteKind::Vector {
                offset: count("content_offset")?,
                size: count("content_size_in_bytes")?,
            }),
            (1, _) => Some(DeleteKind::Positions),
            _ => Some(DeleteKind::Equality(
                file.get("equality_ids").items().iter().filter_map(Value::int).collect(),
            )),
        };
        let only_path = lower.get(&DELETED_PATH_ID).filter(|path| Some(*path) == upper.get(&DELETED_PATH_ID));
        let only_path = only_path.and_then(|path| std::str::from_utf8(path.bytes()?).ok());
        let unsupported = match format.as_str() {
            _ if *file.get("key_metadata") != Value::Null => Some("encrypted files".to_owned()),
            "PARQUET" | "PUFFIN" => None,
            other => Some(format!("{other} files")),
        };
        let data_file = DataFile {
            path: file.get("file_path").text().ok_or_else(|| missing("file_path"))?.to_owned(),
            size: count("file_size_in_bytes")?,
            rows: count("record_count")?,
            partitioning: Arc::clone(&self.partitioning),
            partition: self.partition(file)?,
            first_row_id: file.get(FIRST_ROW_ID).long(),
            statistics: self.types.iter().filter_map(of_column).collect(),
            sequence_number: entry.get("sequence_number").long().ok_or_else(|| missing("sequence_number"))?,
            ..DataFile::default()
        };
        let referenced = file.get("referenced_data_file").text().or(only_path).map(str::to_owned);
        let snapshot_id = entry.get("snapshot_id").long();
        Ok(ManifestEntry { file: Arc::new(data_file), snapshot_id, deletes, referenced, unsupported })
    }

    /// The entry for a file that a snapshot adds. It inherits its sequence numbers.
    pub fn added(&self, file: &DataFile, snapshot_id: i64, metrics_modes: &HashMap<i32, String>) -> Value {
        let by_id = |is_bound: bool, value: &dyn Fn(&ColumnStatistics) -> Option<Value>| {
            let is_wanted = |column: &&ColumnStatistics| {
                // Not the columns of row lineage, whose NULLs stand for inherited values.
                column.id <= self.metadata.last_column_id
                    && metrics_modes
                        .get(&column.id)
                        .is_none_or(|mode| mode != "none" && !(is_bound && mode == "counts"))
            };
            Value::List(
                file.statistics
                    .iter()
                    .filter(is_wanted)
                    .filter_map(|column| {
                        Some(Value::record([("key", column.id.into()), ("value", value(column)?)]))
                    })
                    .collect(),
            )
        };
        let bound = |column: &ColumnStatistics, is_max: bool| {
            let (min, max) = column.bounds.as_ref()?;
            encode_bound(if is_max { max } else { min }, self.types.get(&column.id)?).map(Value::Bytes)
        };
        let data_file = Value::record([
            ("content", 0.into()),
            ("file_path", file.path.as_str().into()),
            ("file_format", "PARQUET".into()),
            ("partition", self.partition_record(&file.partition)),
            ("record_count", file.rows.into()),
            ("file_size_in_bytes", file.size.into()),
            ("value_counts", by_id(false, &|_| Some(file.rows.into()))),
            ("null_value_counts", by_id(false, &|column| column.nulls.map(Into::into))),
            ("lower_bounds", by_id(true, &|column| bound(column, false))),
            ("upper_bounds", by_id(true, &|column| bound(column, true))),
        ]);
        Value::record([
            ("status", ADDED.into()),
            ("snapshot_id", snapshot_id.into()),
            ("data_file", data_file),
        ])
    }

    /// The same for a position delete file. Older readers know its data file by the bounds.
    pub fn added_deletes(&self, deletes: &RowDeletes, snapshot_id: i64) -> Value {
        let data_path = deletes.of.file.path.as_str();
        let bound =
            Value::record([("key", DELETED_PATH_ID.into()), ("value", Value::Bytes(data_path.into()))]);

        let mut entry = self.added(&deletes.file, snapshot_id, &HashMap::new());
        let mut file = entry.get("data_file").clone();
        file.set("content", 1.into());
        file.set("partition", self.partition_record(&deletes.of.file.partition));
        if let DeleteKind::Vector { offset, size } = deletes.kind {
            file.set("file_format", "PUFFIN".into());
            file.set("content_offset", offset.into());
            file.set("content_size_in_bytes", size.into());
        } else {
            file.set("lower_bounds", Value::List(vec![bound.clone()]));
            file.set("upper_bounds", Value::List(vec![bound]));
        }
        file.set("referenced_data_file", data_path.into());
        entry.set("data_file", file);
        entry
    }

    fn result_type(&self, field: &PartitionField) -> DataType {
        let result = self.types.get(&field.source_id).and_then(|source| field.transform.result_type(source));
        // A dropped field may outlive its column.
        result.or((field.transform == Transform::Void).then_some(DataType::Integer)).unwrap_or(DataType::Null)
    }

    fn partition_record(&self, partition: &[Datum]) -> Value {
        let value = |(field, datum): (&PartitionField, &Datum)| match (datum.clone(), self.result_type(field))
        {
            (Datum::Null, _) => Value::Null,
            (Datum::Boolean(on), _) => on.into(),
            (Datum::Long(number), _) => number.into(),
            (Datum::Double(bits), _) => Value::Double(f64::from_bits(bits)),
            (Datum::Decimal(unscaled), DataType::Decimal { precision, .. }) => {
                unscaled.to_be_bytes()[16 - decimal_size(precision)..].to_vec().into()
            }
            (Datum::Decimal(unscaled), _) => Datum::decimal_bytes(unscaled).into(),
            (Datum::Text(text), _) => Value::Text(text),
            (Datum::Bytes(bytes), _) => bytes.into(),
        };
        let values = self.partitioning.iter().zip(partition).map(value);
        Value::Record(self.avro_names.iter().cloned().zip(values).collect())
    }

    /// A manifest of these entries for a snapshot: its content, and its entry in the manifest list.
    pub fn encode(
        &self,
        path: &str,
        snapshot: &Snapshot,
        has_deletes: bool,
        mut entries: Vec<Value>,
    ) -> Result<(Vec<u8>, ManifestFile)> {
        let partitions =
            entries.iter().map(|entry| self.partition(entry.get("data_file"))).collect::<Result<Vec<_>>>()?;
        let mut listed = Value::record([
            ("manifest_path", path.into()),
            ("partition_spec_id", self.spec.spec_id.into()),
            ("content", i32::from(has_deletes).into()),
            ("sequence_number", snapshot.sequence_number.into()),
            ("added_snapshot_id", snapshot.snapshot_id.into()),
            (
                "partitions",
                Value::List((0..self.partitioning.len()).map(|at| self.summary(at, &partitions)).collect()),
            ),
        ]);
        for (status, kind) in [(ADDED, "added"), (EXISTING, "existing"), (DELETED, "deleted")] {
            let own = entries.iter().filter(|entry| entry.get("status").long() == Some(status));
            let rows: Vec<u64> =
                own.map(|entry| entry.get("data_file").get("record_count").count().unwrap_or(0)).collect();
            listed.set(&format!("{kind}_files_count"), (rows.len() as u64).into());
            listed.set(&format!("{kind}_rows_count"), rows.into_iter().fold(0, u64::saturating_add).into());
        }
        let live = entries.iter().filter(|entry| entry.get("status").long() != Some(DELETED));
        let oldest = live.filter_map(|entry| entry.get("sequence_number").long()).min();
        listed.set("min_sequence_number", oldest.unwrap_or(snapshot.sequence_number).into());
        // Entries of other writers have their own names and widths for partition fields, and in format 1 no content.
        for (entry, partition) in entries.iter_mut().zip(&partitions) {
            let mut file = entry.get("data_file").clone();
            file.set("partition", self.partition_record(partition));
            file.set("content", file.get("content").long().unwrap_or(0).into());
            entry.set("data_file", file);
        }
        let content = avro::write(&self.avro_schema()?, &self.header(has_deletes), entries)?;
        listed.set("manifest_length", (content.len() as u64).into());
        Ok((content, ManifestFile::of(listed)?))
    }

    fn summary(&self, at: usize, partitions: &[Vec<Datum>]) -> Value {
        let all = || partitions.iter().map(|partition| &partition[at]);
        let is_nan = |value: &Datum| matches!(value, Datum::Double(bits) if f64::from_bits(*bits).is_nan());
        let order = |one: &&Datum, other: &&Datum| match (one, other) {
            (Datum::Double(one), Datum::Double(other)) => {
                f64::from_bits(*one).total_cmp(&f64::from_bits(*other))
            }
            _ => one.cmp(other),
        };
        let ordered = || all().filter(|value| **value != Datum::Null && !is_nan(value));
        let bound = |value: Option<&Datum>| {
            value.and_then(|value| encode_bound(value, &self.result_type(&self.partitioning[at]))).into()
        };
        Value::record([
            ("contains_null", all().any(|value| *value == Datum::Null).into()),
            ("contains_nan", all().any(is_nan).into()),
            ("lower_bound", bound(ordered().min_by(order))),
            ("upper_bound", bound(ordered().max_by(order))),
        ])
    }

    fn header(&self, has_deletes: bool) -> Vec<(&'static str, String)> {
        let has_sources = |schema: &&Json| {
            let columns = schema::columns(schema).0;
            self.spec.fields.iter().all(|field| definition::find(&columns, field.source_id).is_some())
        };
        let current = self.metadata.schema(self.metadata.current_schema_id);
        let schema = current
            .into_iter()
            .chain(self.metadata.schemas.iter().rev())
            .find(has_sources)
            .or(current)
            .unwrap_or(&Json::Null);
        vec![
            ("schema", schema.to_string()),
            ("schema-id", int(&schema["schema-id"]).to_string()),
            ("partition-spec", json!(self.spec.fields).to_string()),
            ("partition-spec-id", self.spec.spec_id.to_string()),
            ("format-version", self.metadata.format_version.to_string()),
            ("content", if has_deletes { "deletes" } else { "data" }.to_owned()),
        ]
    }

    fn avro_schema(&self) -> Result<Json> {
        let mut partition = Vec::new();
        for ((field, own), name) in self.partitioning.iter().zip(&self.spec.fields).zip(&self.avro_names) {
            let data_type = avro_type(&self.result_type(field), own.field_id)
                .ok_or(format!("the partition field {} cannot be written", field.name))?;
            partition.push(optional(name, own.field_id, data_type));
        }
        let map = |name: &str, id: i32, key_id: i32, value: &str| {
            let pair = record(
                &format!("k{key_id}_v{}", key_id + 1),
                vec![required("key", key_id, "int"), required("value", key_id + 1, value)],
            );
            optional(name, id, json!({ "type": "array", "logicalType": "map", "items": pair }))
        };
        let mut file = vec![
            required("content", 134, "int"),
            required("file_path", 100, "string"),
            required("file_format", 101, "string"),
            required("partition", 102, record("r102", partition)),
            required("record_count", 103, "long"),
            required("file_size_in_bytes", 104, "long"),
            map("column_sizes", 108, 117, "long"),
            map("value_counts", 109, 119, "long"),
            map("null_value_counts", 110, 121, "long"),
            map("nan_value_counts", 137, 138, "long"),
            map("lower_bounds", 125, 126, "bytes"),
            map("upper_bounds", 128, 129, "bytes"),
            optional("key_metadata", 131, "bytes"),
            optional("split_offsets", 132, list(133, "long")),
            optional("equality_ids", 135, list(136, "int")),
            optional("sort_order_id", 140, "int"),
            optional("referenced_data_file", 143, "string"),
        ];
        if self.metadata.has_row_lineage() {
            file.extend([
                optional(FIRST_ROW_ID, 142, "long"),
                optional("content_offset", 144, "long"),
                optional("content_size_in_bytes", 145, "long"),
            ]);
        }
        Ok(record(
            "manifest_entry",
            vec![
                required("status", 0, "int"),
                optional("snapshot_id", 1, "long"),
                optional("sequence_number", 3, "long"),
                optional("file_sequence_number", 4, "long"),
                required("data_file", 2, record("r2", file)),
            ],
        ))
    }
}

/// Gives each manifest of data files a range of row ids, unless it has one. Returns how many ids that takes.
pub fn assign_row_ids(manifests: &mut [ManifestFile], first: i64) -> i64 {
    let mut next = first;
    for manifest in
        manifests.iter_mut().filter(|manifest| !manifest.has_deletes && manifest.first_row_id().is_none())
    {
        manifest.record.set(FIRST_ROW_ID, next.into());
        let counts = ["added_rows_count", "existing_rows_count"]
            .map(|name| manifest.record.get(name).long().unwrap_or(0));
        next = counts.into_iter().fold(next, i64::saturating_add);
    }
    next.saturating_sub(first)
}

pub fn encode_list(snapshot: &Snapshot, manifests: Vec<ManifestFile>) -> Result<Vec<u8>> {
    let summary = vec![
        required("contains_null", 509, "boolean"),
        optional("contains_nan", 518, "boolean"),
        optional("lower_bound", 510, "bytes"),
        optional("upper_bound", 511, "bytes"),
    ];
    let mut fields = vec![
        required("manifest_path", 500, "string"),
        required("manifest_length", 501, "long"),
        required("partition_spec_id", 502, "int"),
        required("content", 517, "int"),
        required("sequence_number", 515, "long"),
        required("min_sequence_number", 516, "long"),
        required("added_snapshot_id", 503, "long"),
        required("added_files_count", 504, "int"),
        required("existing_files_count", 505, "int"),
        required("deleted_files_count", 506, "int"),
        required("added_rows_count", 512, "long"),
        required("existing_rows_count", 513, "long"),
        required("deleted_rows_count", 514, "long"),
        optional("partitions", 507, list(508, record("r508", summary))),
        optional("key_metadata", 519, "bytes"),
    ];
    let mut header = vec![
        ("snapshot-id", snapshot.snapshot_id.to_string()),
        ("parent-snapshot-id", json!(snapshot.parent_snapshot_id).to_string()),
        ("sequence-number", snapshot.sequence_number.to_string()),
        ("format-version", snapshot.first_row_id.map_or("2", |_| "3").to_owned()),
    ];
    if let Some(first) = snapshot.first_row_id {
        fields.push(optional(FIRST_ROW_ID, 520, "long"));
        header.push(("first-row-id", first.to_string()));
    }
    avro::write(
        &record("manifest_file", fields),
        &header,
        manifests.into_iter().map(|manifest| manifest.record),
    )
}

fn required(name: &str, id: i32, data_type: impl Into<Json>) -> Json {
    json!({ "name": name, "type": data_type.into(), "field-id": id })
}

fn optional(name: &str, id: i32, data_type: impl Into<Json>) -> Json {
    json!({ "name": name, "type": ["null", data_type.into()], "default": null, "field-id": id })
}

fn record(name: &str, fields: Vec<Json>) -> Json {
    json!({ "type": "record", "name": name, "fields": fields })
}

fn list(id: i32, item: impl Into<Json>) -> Json {
    json!({ "type": "array", "items": item.into(), "element-id": id })
}

/// Distinct, although `1st` and `_1st` are escaped alike. Readers find the fields by their ids.
fn avro_names(spec: &PartitionSpec) -> Vec<Arc<str>> {
    let mut names: Vec<Arc<str>> = Vec::new();
    for field in &spec.fields {
        let mut name = avro_name(&field.name);
        while names.iter().any(|taken| **taken == name) {
            name.push('_');
        }
        names.push(name.into());
    }
    names
}

/// Avro's names have letters, digits and `_` alone.
fn avro_name(name: &str) -> String {
    let character = |(at, c): (usize, char)| match c {
        '0'..='9' if at == 0 => format!("_{c}"),
        _ if c.is_ascii_alphanumeric() || c == '_' => c.to_string(),
        _ => format!("_x{:X}", u32::from(c)),
    };
    name.chars().enumerate().map(character).collect()
}

/// The fewest bytes that hold so many digits.
fn decimal_size(precision: u8) -> usize {
    Datum::decimal_bytes(10i128.pow(precision.min(38).into()) - 1).len()
}

fn avro_type(data_type: &DataType, id: i32) -> Option<Json> {
    Some(match data_type {
        DataType::Boolean | DataType::Float | DataType::Double | DataType::String => {
            data_type.simple_string().into()
        }
        DataType::Integer => "int".into(),
        DataType::Long => "long".into(),
        DataType::Binary => "bytes".into(),
        DataType::Date => json!({ "type": "int", "logicalType": "date" }),
        DataType::Timestamp | DataType::TimestampNtz => {
            json!({ "type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": *data_type == DataType::Timestamp })
        }
        DataType::Decimal { precision, scale } => {
            json!({ "type": "fixed", "name": format!("decimal_{id}"), "size": decimal_size(*precision), "logicalType": "decimal", "precision": precision, "scale": scale })
        }
        _ => return None,
    })
}

/// A column that was widened has narrower bounds in old files.
fn decode_bound(bytes: &[u8], data_type: &DataType) -> Option<Datum> {
    use DataType as T;
    match (data_type, bytes.len()) {
        (T::Boolean, 1) => Some(Datum::Boolean(bytes != [0])),
        (T::Integer | T::Long | T::Date, 4) => {
            Some(Datum::Long(i32::from_le_bytes(bytes.try_into().ok()?).into()))
        }
        (T::Long | T::Timestamp | T::TimestampNtz, 8) => {
            Some(Datum::Long(i64::from_le_bytes(bytes.try_into().ok()?)))
        }
        (T::Decimal { .. }, _) => Datum::decimal(bytes),
        (T::String, _) => Some(Datum::Text(std::str::from_utf8(bytes).ok()?.to_owned())),
        _ => None,
    }
}

fn encode_bound(value: &Datum, data_type: &DataType) -> Option<Vec<u8>> {
    Some(match (value, data_type) {
        (Datum::Null, _) => return None,
        (Datum::Boolean(on), _) => vec![u8::from(*on)],
        (Datum::Long(number), DataType::Integer | DataType::Date) => {
            i32::try_from(*number).ok()?.to_le_bytes().into()
        }
        (Datum::Long(number), _) => number.to_le_bytes().into(),
        (Datum::Double(bits), DataType::Float) => (f64::from_bits(*bits) as f32).to_le_bytes().into(),
        (Datum::Double(bits), _) => bits.to_le_bytes().into(),
        (Datum::Decimal(unscaled), _) => Datum::decimal_bytes(*unscaled),
        (Datum::Text(text), _) => text.as_bytes().to_vec(),
        (Datum::Bytes(bytes), _) => bytes.clone(),
    })
}
