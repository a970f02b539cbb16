//! Types as JSON: `df.schema.json()`, and what Spark writes into Parquet files.

use serde_json::Value;

use crate::syntax::Reader;
use crate::{Condition, DataType, Field, UserDefined};

impl DataType {
    pub fn json(&self) -> String {
        match self {
            Self::Array { element, contains_null } => {
                format!(
                    r#"{{"type":"array","elementType":{},"containsNull":{contains_null}}}"#,
                    element.json()
                )
            }
            Self::Map { key, value, value_contains_null } => format!(
                r#"{{"type":"map","keyType":{},"valueType":{},"valueContainsNull":{value_contains_null}}}"#,
                key.json(),
                value.json()
            ),
            Self::Struct(fields) => {
                let fields: Vec<String> = fields.iter().map(Field::json).collect();
                format!(r#"{{"type":"struct","fields":[{}]}}"#, fields.join(","))
            }
            Self::UserDefined(own) => {
                let class = |key: &str, name: &Option<String>| {
                    name.as_deref()
                        .map(|name| format!(r#""{key}":{},"#, Value::from(name)))
                        .unwrap_or_default()
                };
                format!(
                    r#"{{"type":"udt",{}"pyClass":{},{}"sqlType":{}}}"#,
                    class("class", &own.jvm_class),
                    Value::from(own.python_class.as_str()),
                    class("serializedClass", &own.pickled_class),
                    own.stored.json()
                )
            }
            other => Value::from(other.type_name()).to_string(),
        }
    }

    pub fn from_json(text: &str) -> Result<Self, Condition> {
        let value: Value =
            serde_json::from_str(text).map_err(|error| invalid(format!("{error} in {text}")))?;
        from_value(&value)
    }
}

impl Field {
    fn json(&self) -> String {
        format!(
            r#"{{"name":{},"type":{},"nullable":{},"metadata":{}}}"#,
            Value::from(self.name.as_str()),
            self.data_type.json(),
            self.nullable,
            self.metadata.as_deref().unwrap_or("{}")
        )
    }
}

fn from_value(value: &Value) -> Result<DataType, Condition> {
    if let Value::String(name) = value {
        return primitive(name);
    }
    let part =
        |name: &str| value.get(name).ok_or_else(|| invalid(format!("\"{name}\" is missing in {value}")));
    let flag = |name: &str| Ok::<_, Condition>(part(name)?.as_bool().unwrap_or(true));
    match part("type")?.as_str() {
        Some("array") => Ok(DataType::Array {
            element: Box::new(from_value(part("elementType")?)?),
            contains_null: flag("containsNull")?,
        }),
        Some("map") => Ok(DataType::Map {
            key: Box::new(from_value(part("keyType")?)?),
            value: Box::new(from_value(part("valueType")?)?),
            value_contains_null: flag("valueContainsNull")?,
        }),
        Some("struct") => {
            let fields =
                part("fields")?.as_array().ok_or_else(|| invalid(format!("no list of fields in {value}")))?;
            fields.iter().map(field).collect::<Result<_, _>>().map(DataType::Struct)
        }
        Some("udt") => {
            let text = |name: &str| value.get(name).and_then(Value::as_str).map(str::to_owned);
            let (stored, jvm_class, pickled_class) =
                (from_value(part("sqlType")?)?, text("class"), text("serializedClass"));
            Ok(match text("pyClass") {
                Some(python_class) => DataType::UserDefined(Box::new(UserDefined {
                    stored,
                    python_class,
                    jvm_class,
                    pickled_class,
                })),
                None => stored,
            })
        }
        _ => Err(invalid(format!("no type in {value}"))),
    }
}

fn field(value: &Value) -> Result<Field, Condition> {
    let part =
        |name: &str| value.get(name).ok_or_else(|| invalid(format!("\"{name}\" is missing in {value}")));
    let metadata = value.get("metadata").and_then(Value::as_object).filter(|metadata| !metadata.is_empty());
    Ok(Field {
        name: part("name")?
            .as_str()
            .ok_or_else(|| invalid(format!("the name is no text in {value}")))?
            .to_owned(),
        data_type: from_value(part("type")?)?,
        nullable: value.get("nullable").and_then(Value::as_bool).unwrap_or(true),
        metadata: metadata.map(|metadata| Value::Object(metadata.clone()).to_string()),
    })
}

/// The names are those of DDL and a few more.
fn primitive(name: &str) -> Result<DataType, Condition> {
    if name == "null" {
        return Ok(DataType::Null);
    }
    let mut reader = Reader::new(name)?;
    let read = reader.data_type().and_then(|read| reader.expect_end().map(|()| read));
    read.map_err(|_| invalid(format!("{name} is not a data type")))
}

fn invalid(what: String) -> Condition {
    Condition::new("INVALID_JSON_DATA_TYPE", "2203G", format!("The JSON of a schema cannot be read: {what}."))
        .with("invalidType", what)
        .raised_as("java.lang.IllegalArgumentException")
}
