//! Avro's schemas, with their logical types.

use crate::binary::{DEPTH_MAX, TYPES_MAX};
use firesteel_spark_tree::DataType;
use serde_json::Value;
use std::collections::HashMap;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    Spark,
    /// Also follows the names that Kafka Connect and Debezium give their types.
    Connect,
}

#[derive(Clone)]
pub struct AvroType {
    /// Without its namespace, or that of its kind.
    pub name: String,
    pub full_name: String,
    pub aliases: Vec<String>,
    pub kind: AvroKind,
    /// Spark's type, if the kind does not tell it.
    pub logical: Option<DataType>,
    /// The nanoseconds of a timestamp's unit. Other numbers count as microseconds do.
    pub unit_nanos: i64,
    /// Of a time in a unit that Spark does not write.
    pub has_other_unit: bool,
    pub dialect: Dialect,
    /// Of a decimal, also one that Spark has no type for.
    pub scale: Option<i32>,
}

#[derive(Clone)]
pub enum AvroKind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum { symbols: Vec<String>, default: Option<String> },
    Array(Box<AvroType>),
    Map(Box<AvroType>),
    Union(Vec<AvroType>),
    Record(Vec<AvroField>),
}

#[derive(Clone)]
pub struct AvroField {
    pub name: String,
    pub aliases: Vec<String>,
    pub schema: AvroType,
    pub default: Option<Value>,
}

impl AvroType {
    /// Itself, if it is no union.
    pub fn branches(&self) -> &[Self] {
        if let AvroKind::Union(branches) = &self.kind { branches } else { std::slice::from_ref(self) }
    }

    pub fn is_null(&self) -> bool {
        matches!(self.kind, AvroKind::Null)
    }

    pub fn is_nullable(&self) -> bool {
        self.branches().iter().any(Self::is_null)
    }

    pub fn members(&self) -> impl Iterator<Item = &Self> {
        self.branches().iter().filter(|branch| !branch.is_null())
    }

    /// The branch that takes all of its values. Spark makes a struct of a union without one.
    pub fn widest(&self) -> Option<&Self> {
        use AvroKind::{Double, Float, Int, Long};
        let mut members = self.members();
        match (members.next(), members.next(), members.next()) {
            (only, None, _) => only.or(self.branches().first()),
            (Some(one), Some(other), None) if one.logical.is_none() && other.logical.is_none() => {
                match (&one.kind, &other.kind) {
                    (Long, Int) | (Double, Float) => Some(one),
                    (Int, Long) | (Float, Double) => Some(other),
                    _ => None,
                }
            }
            _ => None,
        }
    }

    pub fn field(&self, name: &str) -> Option<&Self> {
        let AvroKind::Record(fields) = &self.widest()?.kind else { return None };
        fields.iter().find(|field| field.name == name).map(|field| &field.schema)
    }
}

/// The last one. The others have types that it names.
pub fn parse(texts: &[impl AsRef<str>], dialect: Dialect) -> Result<AvroType, String> {
    let schemas =
        texts.iter().map(|text| serde_json::from_str(text.as_ref())).collect::<Result<Vec<Value>, _>>();
    let schemas = schemas.map_err(|error| error.to_string())?;

    let mut parser = Parser { dialect, named: HashMap::new(), types: 0 };
    let all = schemas.iter().map(|schema| parser.parse(schema, "", 0)).collect::<Result<Vec<_>, _>>();
    all?.pop().ok_or_else(|| "it is empty".to_owned())
}

struct Parser<'a> {
    dialect: Dialect,
    /// By full names.
    named: HashMap<String, &'a Value>,
    types: usize,
}

fn texts(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

fn qualified(name: &str, namespace: &str) -> String {
    if name.contains('.') { name.to_owned() } else { format!("{namespace}.{name}") }
}

impl<'a> Parser<'a> {
    fn parse(&mut self, json: &'a Value, namespace: &str, depth: usize) -> Result<AvroType, String> {
        self.types += 1;
        if depth > DEPTH_MAX || self.types > TYPES_MAX {
            return Err("it is recursive, or too large".to_owned());
        }

        let word = json
            .as_str()
            .or(json["type"].as_str())
            .or(json.is_array().then_some("union"))
            .ok_or("a type is missing")?;
        let own_name = json["name"].as_str().filter(|_| ["record", "error", "enum", "fixed"].contains(&word));
        let full_name = qualified(
            own_name.unwrap_or(word),
            own_name.and(json["namespace"].as_str()).unwrap_or(namespace),
        );
        let (namespace, name) = full_name.rsplit_once('.').unwrap_or_default();
        self.named.extend(own_name.map(|_| (full_name.clone(), json)));

        let mut inner = |json| self.parse(json, namespace, depth + 1);
        let kind = match word {
            "null" => AvroKind::Null,
            "boolean" => AvroKind::Boolean,
            "int" => AvroKind::Int,
            "long" => AvroKind::Long,
            "float" => AvroKind::Float,
            "double" => AvroKind::Double,
            "bytes" => AvroKind::Bytes,
            "string" => AvroKind::String,
            "fixed" => AvroKind::Fixed(
                json["size"]
                    .as_u64()
                    .filter(|size| *size <= 1 << 20)
                    .ok_or("a fixed type needs a size up to 1 MiB")? as usize,
            ),
            "enum" => AvroKind::Enum {
                symbols: texts(&json["symbols"]),
                default: json["default"].as_str().map(str::to_owned),
            },
            "array" => AvroKind::Array(Box::new(inner(&json["items"])?)),
            "map" => AvroKind::Map(Box::new(inner(&json["values"])?)),
            "union" => {
                AvroKind::Union(json.as_array().into_iter().flatten().map(inner).collect::<Result<_, _>>()?)
            }
            "record" | "error" => {
                let fields =
                    json["fields"].as_array().ok_or("a record lacks its fields")?.iter().map(|field| {
                        Ok(AvroField {
                            name: field["name"].as_str().ok_or("a field lacks its name")?.to_owned(),
                            aliases: texts(&field["aliases"]),
                            schema: inner(&field["type"])?,
                            default: field.get("default").cloned(),
                        })
                    });
                AvroKind::Record(fields.collect::<Result<_, String>>()?)
            }
            _ => {
                let found = [namespace, ""]
                    .into_iter()
                    .find_map(|own| Some((*self.named.get(&qualified(word, own))?, own)));
                let (json, namespace) = found.ok_or_else(|| format!("the type {word} is not known"))?;
                return self.parse(json, namespace, depth + 1);
            }
        };

        let (logical, unit_nanos) = self.logical_type(json, &kind)?;
        Ok(AvroType {
            name: name.to_owned(),
            aliases: texts(&json["aliases"]),
            full_name,
            kind,
            logical,
            unit_nanos,
            dialect: self.dialect,
            scale: i32::try_from(json["scale"].as_i64().unwrap_or(0))
                .ok()
                .filter(|_| json["logicalType"] == "decimal"),
            has_other_unit: matches!(
                json["logicalType"].as_str(),
                Some("timestamp-nanos" | "local-timestamp-nanos" | "time-micros")
            ),
        })
    }

    fn logical_type(&self, json: &Value, kind: &AvroKind) -> Result<(Option<DataType>, i64), String> {
        use AvroKind::{Bytes, Fixed, Int, Long};
        use DataType::{Timestamp, TimestampNtz};
        let is_connect = self.dialect == Dialect::Connect;
        let of_connect = json["connect.name"]
            .as_str()
            .filter(|_| is_connect)
            .and_then(|name| name.strip_prefix("io.debezium.time."));
        let of_spark =
            json["spark.sql.catalyst.type"].as_str().and_then(|name| DataType::from_ddl(name).ok());

        let name = of_connect.or(json["logicalType"].as_str()).unwrap_or_default();
        let logical = match (kind, name, of_spark) {
            (Long, "timestamp-millis", _) => return Ok((Some(Timestamp), 1_000_000)),
            (Long, "local-timestamp-millis" | "Timestamp", _) => return Ok((Some(TimestampNtz), 1_000_000)),
            (Long, "NanoTimestamp", _) => return Ok((Some(TimestampNtz), 1)),
            (Long, "timestamp-micros", _) => Some(Timestamp),
            (Long, "local-timestamp-micros" | "MicroTimestamp", _) => Some(TimestampNtz),
            (AvroKind::String, "ZonedTimestamp", _) if is_connect => Some(Timestamp),
            (Int, "date" | "Date", _) => Some(DataType::Date),
            (Int, _, own @ Some(DataType::YearMonthInterval { .. }))
            | (Long, _, own @ Some(DataType::DayTimeInterval { .. })) => own,
            // Kafka Connect says 64 digits where it knows nothing.
            (Bytes | Fixed(_), "decimal", _) => {
                match (json["precision"].as_u64(), json["scale"].as_u64().unwrap_or(0)) {
                    (Some(39..), _) if !is_connect => {
                        return Err("a decimal has more than 38 digits".to_owned());
                    }
                    (Some(precision @ 1..), scale) if scale <= precision.min(38) => {
                        Some(DataType::Decimal { precision: precision.min(38) as u8, scale: scale as i8 })
                    }
                    _ => None,
                }
            }
            _ => None,
        };
        Ok((logical, 1000))
    }
}
