//! The file `schema/schema-N`: a table's columns, partition keys and options. Pure.

use crate::binary_row::{FieldType, MILLIS_PRECISION};
use firesteel_lake::definition::{COMMENT, id_of, with_ids};
use firesteel_lake::{Definition, MappedField, PartitionField, Properties, Result, Transform};
use firesteel_types::{Condition, DataType, Field};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;

const NOT_NULL: &str = " NOT NULL";
const PLAIN: [(&str, DataType); 12] = [
    ("BOOLEAN", DataType::Boolean),
    ("TINYINT", DataType::Byte),
    ("SMALLINT", DataType::Short),
    ("INT", DataType::Integer),
    ("BIGINT", DataType::Long),
    ("FLOAT", DataType::Float),
    ("DOUBLE", DataType::Double),
    ("DATE", DataType::Date),
    ("STRING", DataType::String),
    ("BYTES", DataType::Binary),
    ("TIMESTAMP(6) WITH LOCAL TIME ZONE", DataType::Timestamp),
    ("TIMESTAMP(6)", DataType::TimestampNtz),
];

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SchemaFile {
    pub version: u32,
    pub id: i64,
    pub fields: Vec<Value>,
    pub highest_field_id: i32,
    pub partition_keys: Vec<String>,
    pub primary_keys: Vec<String>,
    pub options: Properties,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    pub time_millis: i64,
}

/// A schema file, with what follows from it.
#[derive(Debug)]
pub struct Schema {
    pub file: SchemaFile,
    pub definition: Arc<Definition>,
    /// For each column.
    pub types: Vec<FieldType>,
    /// Indexes of columns.
    pub partition_columns: Vec<usize>,
    pub partitioning: Arc<[PartitionField]>,
    /// For data files without field ids.
    pub name_mapping: Arc<[MappedField]>,
    pub unreadable: Option<String>,
    pub unwritable: Option<String>,
}

#[derive(Default)]
struct Reader {
    unreadable: Option<String>,
    unwritable: Option<String>,
}

/// The numbers in `DECIMAL(10, 2)`.
fn arguments(name: &str) -> Vec<u32> {
    let inside =
        name.split_once('(').and_then(|(_, rest)| rest.split_once(')')).map_or("", |(inside, _)| inside);
    inside.split(',').filter_map(|number| number.trim().parse().ok()).collect()
}

fn has_only_millis(field: &Value) -> bool {
    field["type"].as_str().is_some_and(|name| {
        name.to_uppercase().starts_with("TIMESTAMP")
            && arguments(name).first().is_some_and(|digits| *digits <= MILLIS_PRECISION)
    })
}

impl Reader {
    fn fields(&mut self, fields: &[Value], is_top: bool) -> Vec<Field> {
        let field = |json: &Value| {
            let name = json["name"].as_str().unwrap_or_default();
            if !json["defaultValue"].is_null() {
                self.unwritable = Some(format!("the default value of `{name}`"));
            }
            let (data_type, nullable) = self.data_type(&json["type"], name, is_top);
            let field = with_ids(
                Field::new(name, data_type, nullable),
                json["id"].as_i64().unwrap_or_default() as i32,
                Vec::new(),
            );
            json["description"].as_str().into_iter().fold(field, Field::with_comment)
        };
        fields.iter().map(field).collect()
    }

    /// With whether it may be NULL.
    fn data_type(&mut self, json: &Value, column: &str, is_top: bool) -> (DataType, bool) {
        let whole = json.as_str().or(json["type"].as_str()).unwrap_or_default().to_uppercase();
        let (name, nullable) =
            (whole.trim_end_matches(NOT_NULL), !whole.ends_with(NOT_NULL) && json["nullable"] != false);
        let mut part = |key: &str| self.data_type(&json[key], column, false);
        let what = || Some(format!("the type {name} of `{column}`"));
        let timestamp = if name.contains("LOCAL") || name.contains("_LTZ") {
            DataType::Timestamp
        } else {
            DataType::TimestampNtz
        };
        let data_type = match (name.split(['(', ' ', '<']).next().unwrap_or_default(), &arguments(name)[..]) {
            _ if let Some((_, plain)) = PLAIN.into_iter().find(|(own, _)| *own == name) => plain,
            ("ARRAY", _) => {
                let (element, contains_null) = part("element");
                DataType::Array { element: Box::new(element), contains_null }
            }
            ("MAP", _) => {
                let ((key, _), (value, value_contains_null)) = (part("key"), part("value"));
                DataType::Map { key: Box::new(key), value: Box::new(value), value_contains_null }
            }
            ("ROW", _) => {
                DataType::Struct(self.fields(json["fields"].as_array().map_or(&[], Vec::as_slice), false))
            }
            ("INTEGER", []) => DataType::Integer,
            ("DECIMAL", [precision @ 1..=38, scale @ ..=38]) => {
                DataType::Decimal { precision: *precision as u8, scale: *scale as i8 }
            }
            ("CHAR", [length]) => DataType::Char(*length),
            ("VARCHAR", [length]) if *length < i32::MAX.unsigned_abs() => DataType::VarChar(*length),
            ("VARCHAR", _) => DataType::String,
            ("VARBINARY" | "BINARY", _) => DataType::Binary,
            ("TIMESTAMP" | "TIMESTAMP_LTZ", digits) => {
                if !(matches!(digits, [] | [6]) || is_top && digits == [MILLIS_PRECISION]) {
                    self.unwritable = what();
                }
                timestamp
            }
            _ => {
                self.unreadable = what();
                DataType::Null
            }
        };
        (data_type, nullable)
    }
}

fn mapped(field: &Field) -> MappedField {
    fn parts(data_type: &DataType) -> Vec<MappedField> {
        let part = |data_type: &DataType| MappedField {
            id: None,
            names: vec![String::new()],
            fields: parts(data_type),
        };
        match data_type {
            DataType::Struct(fields) => fields.iter().map(mapped).collect(),
            DataType::Array { element, .. } => vec![part(element)],
            DataType::Map { key, value, .. } => vec![part(key), part(value)],
            _ => Vec::new(),
        }
    }
    MappedField { id: id_of(field), names: vec![field.name.clone()], fields: parts(&field.data_type) }
}

impl Schema {
    /// `None` if a partition key is no column.
    pub fn of(mut file: SchemaFile) -> Option<Self> {
        // Older versions of the file have other defaults.
        for (last_version, option, default) in [(1, "bucket", "1"), (2, "file.format", "orc")] {
            if file.version <= last_version {
                file.options.entry(option.to_owned()).or_insert_with(|| default.to_owned());
            }
        }

        let mut reader = Reader::default();
        let columns = reader.fields(&file.fields, true);
        let index = |key: &String| columns.iter().position(|column| column.name == *key);
        let partition_columns: Vec<usize> = file.partition_keys.iter().map(index).collect::<Option<_>>()?;
        let field = |at: &usize| {
            Some(PartitionField {
                source_id: id_of(&columns[*at])?,
                transform: Transform::Identity,
                name: columns[*at].name.clone(),
            })
        };
        let partitioning: Vec<_> = partition_columns.iter().map(field).collect::<Option<_>>()?;
        let mut properties = file.options.clone();
        properties.extend(
            file.comment
                .clone()
                .filter(|comment| !comment.is_empty())
                .map(|comment| (COMMENT.to_owned(), comment)),
        );
        let own_type = |(column, json): (&Field, &Value)| FieldType {
            data_type: column.data_type.clone(),
            has_only_millis: has_only_millis(json),
        };
        Some(Self {
            types: columns.iter().zip(&file.fields).map(own_type).collect(),
            name_mapping: columns.iter().map(mapped).collect(),
            partition_columns,
            partitioning: partitioning.as_slice().into(),
            definition: Arc::new(Definition {
                description: None,
                columns,
                last_id: file.highest_field_id,
                partitioning,
                properties,
            }),
            unreadable: reader.unreadable,
            unwritable: reader.unwritable,
            file,
        })
    }

    pub fn partition_types(&self) -> Vec<&FieldType> {
        self.partition_columns.iter().map(|at| &self.types[*at]).collect()
    }
}

/// The file for this definition. A column that `old` has with the same type keeps that as it is spelt there.
pub fn next(old: Option<&Schema>, definition: &Definition, now_ms: i64) -> Result<SchemaFile> {
    let column = |field: &Field| {
        let known = old.into_iter().flat_map(|old| old.definition.columns.iter().zip(&old.file.fields));
        let same = known
            .into_iter()
            .find(|(own, _)| (id_of(own), &own.data_type) == (id_of(field), &field.data_type));
        let mut json = field_json(field)?;
        if let Some(name) = same.and_then(|(_, json)| json["type"].as_str()) {
            json["type"] =
                with_nullability(name.to_uppercase().trim_end_matches(NOT_NULL), field.nullable).into();
        }
        Ok(json)
    };
    let key = |field: &PartitionField| match definition.find(field.source_id) {
        Some((path, column)) if path.len() == 1 && field.transform == Transform::Identity => {
            Ok(column.name.clone())
        }
        _ => Err(Condition::unsupported("partitioning a Paimon table by anything but columns")),
    };
    let mut options = definition.properties.clone();
    Ok(SchemaFile {
        version: 3,
        id: old.map_or(0, |old| old.file.id.saturating_add(1)),
        fields: definition.columns.iter().map(column).collect::<Result<_>>()?,
        highest_field_id: definition.last_id,
        partition_keys: definition.partitioning.iter().map(key).collect::<Result<_>>()?,
        primary_keys: Vec::new(),
        comment: options.remove(COMMENT),
        options,
        time_millis: now_ms,
    })
}

fn with_nullability(name: &str, nullable: bool) -> String {
    format!("{name}{}", if nullable { "" } else { NOT_NULL })
}

fn field_json(field: &Field) -> Result<Value> {
    let mut json = json!({ "id": id_of(field), "name": field.name, "type": type_json(&field.data_type, field.nullable, &field.name)? });
    if let Some(comment) = field.comment() {
        json["description"] = comment.into();
    }
    Ok(json)
}

fn type_json(data_type: &DataType, nullable: bool, column: &str) -> Result<Value> {
    let named = |name: &str| with_nullability(name, nullable);
    Ok(match data_type {
        DataType::Struct(fields) if !fields.is_empty() => {
            json!({ "type": named("ROW"), "fields": fields.iter().map(field_json).collect::<Result<Vec<_>>>()? })
        }
        DataType::Array { element, contains_null } => {
            json!({ "type": named("ARRAY"), "element": type_json(element, *contains_null, column)? })
        }
        DataType::Map { key, value, value_contains_null } => {
            json!({ "type": named("MAP"), "key": type_json(key, false, column)?, "value": type_json(value, *value_contains_null, column)? })
        }
        DataType::Decimal { precision, scale } => named(&format!("DECIMAL({precision}, {scale})")).into(),
        DataType::Char(length) => named(&format!("CHAR({length})")).into(),
        DataType::VarChar(length) => named(&format!("VARCHAR({length})")).into(),
        other => match PLAIN.iter().find(|(_, own)| own == other) {
            Some((name, _)) => named(name).into(),
            None => {
                return Err(Condition::unsupported(format!(
                    "the type {} of `{column}` in a Paimon table",
                    other.sql()
                ))
                .instead("a cast"));
            }
        },
    })
}
