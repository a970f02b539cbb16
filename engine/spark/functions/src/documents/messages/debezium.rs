//! Debezium's change events, with or without Kafka Connect's envelope of `schema` and `payload`.

use super::GRAMMAR;
use super::values::{self, Value};
use crate::binary::avro::decimal_text;
use crate::formats::numbers::Decimal;
use crate::formats::tape::{Kind, Tape};
use data_encoding::BASE64;
use firesteel_common::sync::{JsonPath, UNAVAILABLE};
use std::borrow::Cow;

const UNAVAILABLE_BYTES: &str = "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==";

/// The UUID that Java makes of the placeholder's bytes.
const UNAVAILABLE_UUID: &str = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";

/// The placeholder has a form for each type of column: bytes, `hstore`, and arrays of texts, bytes, UUIDs and integers.
fn is_placeholder(value: &Value<'_>) -> bool {
    const BYTES_MAX: usize = 400;
    let text: &str = match value {
        Value::Text(text) if !text.starts_with('{') => return text == UNAVAILABLE_BYTES,
        Value::Text(text) => text,
        Value::Json(text) => text,
        _ => return false,
    };
    if text.len() > BYTES_MAX {
        return false;
    }

    let items =
        || text.split(|c: char| "[]{}\",:".contains(c) || c.is_whitespace()).filter(|item| !item.is_empty());
    items().eq([UNAVAILABLE; 2])
        || [UNAVAILABLE, UNAVAILABLE_BYTES, UNAVAILABLE_UUID].into_iter().any(|form| items().eq([form]))
        || items().map(|item| item.parse().ok()).eq(UNAVAILABLE.bytes().map(Some))
}

pub struct Change {
    /// `c`, `u`, `r` (of a snapshot), `d`, `t` (a truncation) or `k` (only a key).
    pub op: &'static str,
    /// On the tape: the row after it, or of a delete the one before. A truncation has none.
    pub row: Option<usize>,
    /// `ORIGIN/PLACE`, and `@MILLISECONDS` if the source tells its time. Of one origin, a later change has a greater text.
    pub position: Option<String>,
    logical_types: Vec<(String, LogicalType)>,
}

enum LogicalType {
    Date,
    /// With the nanoseconds of its unit.
    Timestamp(i64),
    Zoned,
    Decimal {
        scale: i32,
        precision: u8,
    },
    VariableDecimal,
    Text,
    /// With the type of its items. Others need no decoding.
    Array(Box<LogicalType>),
}

#[derive(Clone, Copy)]
struct Node<'a> {
    tape: &'a Tape,
    text: &'a str,
    at: usize,
}

impl<'a> Node<'a> {
    fn children(self) -> impl Iterator<Item = Self> {
        self.tape.inside(self.at).map(move |at| Self { at, ..self })
    }

    fn kind(self) -> Kind {
        self.tape.nodes[self.at].kind
    }

    fn text(self) -> Cow<'a, str> {
        self.tape.text(self.text.as_bytes(), self.at)
    }

    /// Also one that is `null`.
    fn member(self, name: &str) -> Option<Self> {
        let found = self.children().step_by(2).find(|key| self.kind() == Kind::Object && key.text() == name);
        found.map(|key| Self { at: key.at + 1, ..self })
    }

    fn get(self, name: &str) -> Option<Self> {
        self.member(name).filter(|value| value.kind() != Kind::Null)
    }

    fn number<T: std::str::FromStr>(self, name: &str) -> Option<T> {
        self.get(name)?.text().parse().ok()
    }
}

impl Change {
    /// `None` for a message that changes no row. `reads_before` gives an update as the delete of its earlier row.
    pub fn of(tape: &Tape, text: &str, reads_before: bool) -> Result<Option<Self>, String> {
        let root = Node { tape, text, at: 0 };
        let event = root.member("payload").filter(|_| root.member("op").is_none()).unwrap_or(root);
        if event.kind() == Kind::Null {
            return Ok(None);
        }
        let said = event.get("op").ok_or("it has no op, so it is no change event of Debezium")?.text();
        let (op, image) = match (said.as_ref(), reads_before) {
            ("u", true) if event.get("before").is_some() => ("d", "before"),
            ("m", _) | (_, true) => return Ok(None),
            ("c", _) => ("c", "after"),
            ("r", _) => ("r", "after"),
            ("u", _) => ("u", "after"),
            ("d", _) => ("d", "before"),
            ("t", _) => ("t", ""),
            _ => return Err("its op is none of c, r, u, d and t".to_owned()),
        };
        let row = event.get(image).filter(|row| row.kind() == Kind::Object && op != "t").map(|row| row.at);
        if row.is_none() && op != "t" {
            return Err(format!("it has no row in {image}"));
        }
        // A change that commits after a snapshot may be earlier in the log.
        let position = event.get("source").filter(|_| op != "r").and_then(position);
        let columns = || {
            let is_image = |field: &Node<'_>| field.get("field").is_some_and(|name| name.text() == image);
            root.get("schema")?.get("fields")?.children().find(is_image)?.get("fields")
        };
        let logical_types =
            columns().into_iter().flat_map(Node::children).filter_map(named_logical_type).collect();
        Ok(Some(Self { op, row, position, logical_types }))
    }

    /// Of a message's key.
    pub fn of_key(tape: &Tape, text: &str) -> Option<Self> {
        let root = Node { tape, text, at: 0 };
        let (schema, row) = root.member("schema").zip(root.get("payload")).unzip();
        let row = Some(row.unwrap_or(root)).filter(|row| row.kind() == Kind::Object)?;

        let fields = schema.and_then(|schema| schema.get("fields"));
        let logical_types =
            fields.into_iter().flat_map(Node::children).filter_map(named_logical_type).collect();
        Some(Self { op: "k", row: Some(row.at), position: None, logical_types })
    }

    pub fn has_logical_type(&self, column: &str) -> bool {
        self.logical_types.iter().any(|(name, _)| name == column)
    }

    fn logical_type(&self, path: &JsonPath) -> Option<&LogicalType> {
        self.logical_types.iter().find(|(name, _)| path.0.iter().eq([name])).map(|(_, logical)| logical)
    }

    pub fn is_text(&self, path: &JsonPath) -> bool {
        matches!(self.logical_type(path), Some(LogicalType::Text))
    }

    pub fn typed<'a>(&self, path: &JsonPath, value: Value<'a>) -> Value<'a> {
        if is_placeholder(&value) {
            return Value::Text(UNAVAILABLE.into());
        }
        self.logical_type(path).and_then(|logical| logical.decode(&value)).unwrap_or(value)
    }
}

impl LogicalType {
    /// `None` for a value that stays as it is.
    fn decode<'a>(&self, value: &Value<'a>) -> Option<Value<'a>> {
        match (self, value) {
            (Self::Date, Value::Number(days)) => days.parse().ok().map(Value::Days),
            (Self::Timestamp(unit), Value::Number(count)) => {
                let nanos = i128::from(count.parse::<i64>().ok()?) * i128::from(*unit);
                nanos.div_euclid(1000).try_into().ok().map(Value::LocalMicros)
            }
            (Self::Zoned, Value::Text(text)) => Some(Value::Instant(text.clone())),
            (&Self::Decimal { scale, precision }, Value::Text(text)) => decimal(text, scale, Some(precision)),
            (&Self::Decimal { scale, precision }, Value::Number(digits)) => {
                let unscaled = Decimal::read(digits)?.fit(38, scale.try_into().ok()?)?;
                Some(Value::Decimal(Decimal { unscaled, scale }, Some(precision)))
            }
            (Self::VariableDecimal, Value::Json(object)) => {
                let object: serde_json::Value = serde_json::from_str(object).ok()?;
                decimal(object["value"].as_str()?, object["scale"].as_i64()?.try_into().ok()?, None)
            }
            (Self::Array(item), Value::Json(array)) => {
                item.decode_items(array).map(|json| Value::Text(json.into()))
            }
            _ => None,
        }
    }

    /// The JSON of an array, with its dates, times and decimals written as those of an array in Avro are.
    fn decode_items(&self, array: &str) -> Option<String> {
        let mut tape = Tape::default();
        tape.read(array.as_bytes(), 0, GRAMMAR).filter(|_| tape.nodes[0].kind == Kind::Array)?;

        let item = |at| match self.decode(&Value::of(&tape, array, at)) {
            Some(time @ (Value::Days(_) | Value::LocalMicros(_))) => {
                format!("\"{}\"", time.text().replace(' ', "T"))
            }
            Some(decoded) => decoded.text().into_owned(),
            None => values::json(&tape, array, at).to_owned(),
        };
        Some(format!("[{}]", Vec::from_iter(tape.inside(0).map(item)).join(",")))
    }
}

fn named_logical_type(field: Node<'_>) -> Option<(String, LogicalType)> {
    let logical = logical_type(field)?;
    Some((field.get("field")?.text().into_owned(), logical))
}

fn logical_type(field: Node<'_>) -> Option<LogicalType> {
    let name = field.get("name").map(Node::text).unwrap_or_default();
    Some(match name.rsplit('.').next()? {
        "" if field.get("type")?.text() == "string" => LogicalType::Text,
        "" => match logical_type(field.get("items")?)? {
            LogicalType::Text | LogicalType::Zoned => return None,
            item => LogicalType::Array(Box::new(item)),
        },
        "Date" => LogicalType::Date,
        "Timestamp" => LogicalType::Timestamp(1_000_000),
        "MicroTimestamp" => LogicalType::Timestamp(1000),
        "NanoTimestamp" => LogicalType::Timestamp(1),
        "ZonedTimestamp" => LogicalType::Zoned,
        "VariableScaleDecimal" => LogicalType::VariableDecimal,
        "Decimal" => {
            let parameters = field.get("parameters")?;
            let precision = parameters.number::<u8>("connect.decimal.precision").unwrap_or(38).min(38);
            LogicalType::Decimal { scale: parameters.number("scale")?, precision }
        }
        _ => return None,
    })
}

/// Of PostgreSQL, MySQL and SQL Server. Each server of MySQL has a log of its own.
fn position(source: Node<'_>) -> Option<String> {
    let plain = |name| Some(source.get(name)?.text().replace(|c: char| !c.is_ascii_alphanumeric(), "_"));
    let of_postgres = || Some(format!("lsn/{:020}", source.number::<u64>("lsn")?));
    let of_mysql = || {
        let file = plain("file")?;
        let (name, number) = file.rsplit_once('_')?;
        let (place, row) = (source.number::<u64>("pos")?, source.number::<u64>("row").unwrap_or(0));
        Some(format!("{name}_{}/{number:0>10}:{place:020}:{row:010}", plain("server_id").unwrap_or_default()))
    };
    let of_sql_server = || Some(format!("lsn/{}:{}", plain("commit_lsn")?, plain("change_lsn")?));

    let time = source.number::<u64>("ts_ms").map(|ms| format!("@{ms:013}"));
    Some(of_postgres().or_else(of_mysql).or_else(of_sql_server)? + &time.unwrap_or_default())
}

fn decimal(base64: &str, scale: i32, precision: Option<u8>) -> Option<Value<'static>> {
    if let Some(number) = from_base64(base64, scale).filter(|number| crate::cast::fits(number.unscaled, 38)) {
        return Some(Value::Decimal(number, precision));
    }

    decimal_text(&BASE64.decode(base64.as_bytes()).ok()?, scale).map(Value::BigDecimal)
}

pub fn from_base64(text: &str, scale: i32) -> Option<Decimal> {
    Some(Decimal { unscaled: crate::binary::avro::unscaled(&BASE64.decode(text.as_bytes()).ok()?)?, scale })
}
