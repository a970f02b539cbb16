//! How types are written: in results, in SQL, as a schema's tree.

use std::fmt::Write as _;

use crate::{DataType, Field, IntervalUnit};

impl DataType {
    /// `struct<a:int,b:array<string>>`: what `DESCRIBE` and `typeof` say.
    pub fn simple_string(&self) -> String {
        match self {
            Self::Array { element, .. } => format!("array<{}>", element.simple_string()),
            Self::Map { key, value, .. } => format!("map<{},{}>", key.simple_string(), value.simple_string()),
            Self::Struct(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|f| format!("{}:{}", f.name, f.data_type.simple_string())).collect();
                format!("struct<{}>", fields.join(","))
            }
            Self::Byte => "tinyint".into(),
            Self::Short => "smallint".into(),
            Self::Integer => "int".into(),
            Self::Long => "bigint".into(),
            other => other.type_name(),
        }
    }

    /// `STRUCT<a: INT NOT NULL, b: ARRAY<STRING>>`: what `CAST` is shown with.
    pub fn sql(&self) -> String {
        match self {
            Self::Array { element, .. } => format!("ARRAY<{}>", element.sql()),
            Self::Map { key, value, .. } => format!("MAP<{}, {}>", key.sql(), value.sql()),
            Self::Struct(fields) => {
                let fields: Vec<String> = fields.iter().map(|f| definition(f, ": ")).collect();
                format!("STRUCT<{}>", fields.join(", "))
            }
            Self::UserDefined(own) => own.stored.sql(),
            other => other.simple_string().to_ascii_uppercase(),
        }
    }

    /// `a INT NOT NULL,b STRING`: the columns of a table. Other types are written as in SQL.
    pub fn ddl(&self) -> String {
        match self {
            Self::Struct(fields) => fields.iter().map(|f| definition(f, " ")).collect::<Vec<_>>().join(","),
            other => other.sql(),
        }
    }

    /// `integer`, `decimal(5,2)`, `struct`: what `printSchema()` and JSON say.
    pub fn type_name(&self) -> String {
        match self {
            Self::Null => "void".into(),
            Self::Boolean => "boolean".into(),
            Self::Byte => "byte".into(),
            Self::Short => "short".into(),
            Self::Integer => "integer".into(),
            Self::Long => "long".into(),
            Self::Float => "float".into(),
            Self::Double => "double".into(),
            Self::Decimal { precision, scale } => format!("decimal({precision},{scale})"),
            Self::String => "string".into(),
            Self::Collated(collation) => format!("string collate {}", collation.name()),
            Self::Char(length) => format!("char({length})"),
            Self::VarChar(length) => format!("varchar({length})"),
            Self::Binary => "binary".into(),
            Self::Date => "date".into(),
            Self::Time { precision } => format!("time({precision})"),
            Self::Timestamp => "timestamp".into(),
            Self::TimestampNtz => "timestamp_ntz".into(),
            Self::YearMonthInterval { from, to } | Self::DayTimeInterval { from, to } if from == to => {
                format!("interval {}", from.name())
            }
            Self::YearMonthInterval { from, to } | Self::DayTimeInterval { from, to } => {
                format!("interval {} to {}", from.name(), to.name())
            }
            Self::CalendarInterval => "interval".into(),
            Self::Array { .. } => "array".into(),
            Self::Map { .. } => "map".into(),
            Self::Struct(_) => "struct".into(),
            Self::Variant => "variant".into(),
            Self::UserDefined(own) => own.known_name().unwrap_or("pythonuserdefined").into(),
        }
    }

    /// What `printSchema()` shows, down to `levels`; it ends with a line's end.
    pub fn tree_string(&self, levels: Option<usize>) -> String {
        let mut tree = "root\n".to_owned();
        self.branches(&mut tree, " |", levels.unwrap_or(usize::MAX));
        tree
    }

    fn branches(&self, tree: &mut String, prefix: &str, levels: usize) {
        if levels == 0 {
            return;
        }
        let mut branch = |name: &str, below: &DataType, note: String| {
            let _ = writeln!(tree, "{prefix}-- {name}: {}{note}", below.type_name());
            below.branches(tree, &format!("{prefix}    |"), levels - 1);
        };
        match self {
            Self::Struct(fields) => {
                for field in fields {
                    branch(
                        &on_one_line(&field.name),
                        &field.clone().with_collation_in_type().data_type,
                        format!(" (nullable = {})", field.nullable),
                    );
                }
            }
            Self::Array { element, contains_null } => {
                branch("element", element, format!(" (containsNull = {contains_null})"));
            }
            Self::Map { key, value, value_contains_null } => {
                branch("key", key, String::new());
                branch("value", value, format!(" (valueContainsNull = {value_contains_null})"));
            }
            _ => {}
        }
    }
}

impl IntervalUnit {
    pub fn name(self) -> &'static str {
        match self {
            Self::Year => "year",
            Self::Month => "month",
            Self::Day => "day",
            Self::Hour => "hour",
            Self::Minute => "minute",
            Self::Second => "second",
        }
    }
}

impl Field {
    pub fn new(name: impl Into<String>, data_type: DataType, nullable: bool) -> Self {
        Self { name: name.into(), data_type, nullable, metadata: None }
    }

    #[must_use]
    pub fn with_comment(mut self, comment: &str) -> Self {
        let known = self.metadata.as_deref().and_then(|metadata| serde_json::from_str(metadata).ok());
        let mut metadata: serde_json::Map<_, _> = known.unwrap_or_default();
        metadata.insert("comment".to_owned(), comment.into());
        self.metadata = Some(serde_json::Value::Object(metadata).to_string());
        self
    }

    /// What `COMMENT` said.
    pub fn comment(&self) -> Option<String> {
        let metadata: serde_json::Value = serde_json::from_str(self.metadata.as_deref()?).ok()?;
        metadata.get("comment")?.as_str().map(str::to_owned)
    }
}

fn definition(field: &Field, between: &str) -> String {
    let null = if field.nullable { "" } else { " NOT NULL" };
    let comment =
        field.comment().map(|comment| format!(" COMMENT {}", quote_text(&comment))).unwrap_or_default();
    format!(
        "{}{between}{}{null}{comment}",
        quoted_if_needed(&field.name),
        field.clone().with_collation_in_type().data_type.sql()
    )
}

/// A name as SQL needs it: in backticks unless it is letters, digits and `_`, and begins with no digit.
pub fn quoted_if_needed(name: &str) -> String {
    let plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !name.starts_with(|c: char| c.is_ascii_digit());
    if plain && !name.is_empty() { name.to_owned() } else { format!("`{}`", name.replace('`', "``")) }
}

/// A text as a literal of SQL.
pub fn quote_text(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}

fn on_one_line(name: &str) -> String {
    name.replace('\n', "\\n")
        .replace('\r', "\\r")
        .replace('\t', "\\t")
        .replace('\u{c}', "\\f")
        .replace('\u{8}', "\\b")
        .replace('\u{b}', "\\v")
        .replace('\u{7}', "\\a")
}
