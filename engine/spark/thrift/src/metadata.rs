//! The answers to JDBC's questions about the catalog, with Spark's columns and values.

use crate::columns::type_ids;
use crate::cursor::Cursor;
use crate::wire::Struct;
use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StringArray};
use arrow::compute::cast;
use firesteel_spark_connect::client::{RemoteError, RemoteSession, Rows};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::DataType;
use regex::{Regex, RegexBuilder};
use std::collections::BTreeMap;
use std::sync::Arc;

const GLOBAL_TEMP: &str = "global_temp";

const TABLES: &str = "TABLE_CAT STRING, TABLE_SCHEM STRING, TABLE_NAME STRING, TABLE_TYPE STRING, REMARKS STRING, \
    TYPE_CAT STRING, TYPE_SCHEM STRING, TYPE_NAME STRING, SELF_REFERENCING_COL_NAME STRING, REF_GENERATION STRING";
const COLUMNS: &str = "TABLE_CAT STRING, TABLE_SCHEM STRING, TABLE_NAME STRING, COLUMN_NAME STRING, DATA_TYPE INT, \
    TYPE_NAME STRING, COLUMN_SIZE INT, BUFFER_LENGTH TINYINT, DECIMAL_DIGITS INT, NUM_PREC_RADIX INT, NULLABLE INT, \
    REMARKS STRING, COLUMN_DEF STRING, SQL_DATA_TYPE INT, SQL_DATETIME_SUB INT, CHAR_OCTET_LENGTH INT, \
    ORDINAL_POSITION INT, IS_NULLABLE STRING, SCOPE_CATALOG STRING, SCOPE_SCHEMA STRING, SCOPE_TABLE STRING, \
    SOURCE_DATA_TYPE SMALLINT, IS_AUTO_INCREMENT STRING";
const FUNCTIONS: &str = "FUNCTION_CAT STRING, FUNCTION_SCHEM STRING, FUNCTION_NAME STRING, REMARKS STRING, \
    FUNCTION_TYPE INT, SPECIFIC_NAME STRING";
const TYPE_INFO: &str = "TYPE_NAME STRING, DATA_TYPE INT, PRECISION INT, LITERAL_PREFIX STRING, \
    LITERAL_SUFFIX STRING, CREATE_PARAMS STRING, NULLABLE SMALLINT, CASE_SENSITIVE BOOLEAN, SEARCHABLE SMALLINT, \
    UNSIGNED_ATTRIBUTE BOOLEAN, FIXED_PREC_SCALE BOOLEAN, AUTO_INCREMENT BOOLEAN, LOCAL_TYPE_NAME STRING, \
    MINIMUM_SCALE SMALLINT, MAXIMUM_SCALE SMALLINT, SQL_DATA_TYPE INT, SQL_DATETIME_SUB INT, NUM_PREC_RADIX INT";
const PRIMARY_KEYS: &str = "TABLE_CAT STRING, TABLE_SCHEM STRING, TABLE_NAME STRING, COLUMN_NAME STRING, KEY_SEQ INT, PK_NAME STRING";
const FOREIGN_KEYS: &str = "PKTABLE_CAT STRING, PKTABLE_SCHEM STRING, PKTABLE_NAME STRING, PKCOLUMN_NAME STRING, \
    FKTABLE_CAT STRING, FKTABLE_SCHEM STRING, FKTABLE_NAME STRING, FKCOLUMN_NAME STRING, KEY_SEQ INT, \
    UPDATE_RULE INT, DELETE_RULE INT, FK_NAME STRING, PK_NAME STRING, DEFERRABILITY INT";

/// Each with its number in `java.sql.Types`, and a number's digits.
const TYPES: [(&str, i32, Option<i32>); 20] = [
    ("VOID", 0, None),
    ("BOOLEAN", 16, None),
    ("STRING", 12, None),
    ("BINARY", -2, None),
    ("TINYINT", -6, Some(3)),
    ("SMALLINT", 5, Some(5)),
    ("INT", 4, Some(10)),
    ("BIGINT", -5, Some(19)),
    ("FLOAT", 6, Some(7)),
    ("DOUBLE", 8, Some(15)),
    ("DECIMAL", 3, Some(38)),
    ("DATE", 91, None),
    ("TIMESTAMP", 93, None),
    ("ARRAY", 2003, None),
    ("MAP", 2000, None),
    ("STRUCT", 2002, None),
    ("CHAR", 1, None),
    ("VARCHAR", 12, None),
    ("INTERVAL_YEAR_MONTH", 1111, None),
    ("INTERVAL_DAY_TIME", 1111, None),
];

/// Values as text, by the names of their columns. What is missing is NULL.
#[derive(Default)]
pub struct Row(BTreeMap<String, String>);

impl Row {
    fn with(self, column: &str, value: impl ToString) -> Self {
        self.with_optional(column, Some(value))
    }

    fn with_optional(mut self, column: &str, value: Option<impl ToString>) -> Self {
        self.0.extend(value.map(|value| (column.to_owned(), value.to_string())));
        self
    }

    pub fn get(&self, column: &str) -> &str {
        self.0.get(column).map_or("", String::as_str)
    }
}

/// A pattern of JDBC's, in which `%` is any text, `_` any letter, and `\` takes their meaning away.
pub struct Pattern(Option<Regex>);

impl Pattern {
    fn new(pattern: Option<&str>, ignores_case: bool) -> Result<Self, RemoteError> {
        let Some(pattern) = pattern.filter(|pattern| !pattern.is_empty()) else { return Ok(Self(None)) };
        let mut letters = pattern.chars();
        let mut regex = String::new();
        while let Some(letter) = letters.next() {
            regex += &match letter {
                // Hive's clients also send a star.
                '%' | '*' => ".*".to_owned(),
                '_' => ".".to_owned(),
                '\\' => regex::escape(&letters.next().unwrap_or('\\').to_string()),
                plain => regex::escape(&plain.to_string()),
            };
        }
        let regex = RegexBuilder::new(&format!("^{regex}$")).case_insensitive(ignores_case).build();
        Ok(Self(Some(regex.map_err(|_| RemoteError::new("54000", "the pattern is too long"))?)))
    }

    fn matches(&self, name: &str) -> bool {
        self.0.as_ref().is_none_or(|regex| regex.is_match(name))
    }
}

pub enum Question {
    TypeInfo,
    Catalogs,
    Schemas(Pattern),
    Tables { schemas: Pattern, tables: Pattern, table_types: Vec<String> },
    TableTypes,
    Columns { schemas: Pattern, tables: Pattern, columns: Pattern },
    Functions { schemas: Pattern, functions: Pattern },
    PrimaryKeys,
    ForeignKeys,
}

impl Question {
    /// `None` for a method that is about something else.
    pub fn of(method: &str, request: &Struct<'_>) -> Result<Option<Self>, RemoteError> {
        let schemas = || Pattern::new(request.text(3), true);
        let names = || Pattern::new(request.text(4), true);
        Ok(Some(match method {
            "GetTypeInfo" => Self::TypeInfo,
            "GetCatalogs" => Self::Catalogs,
            "GetSchemas" => Self::Schemas(schemas()?),
            "GetTables" => {
                let table_types = request.texts(5).into_iter().map(str::to_uppercase).collect();
                Self::Tables { schemas: schemas()?, tables: names()?, table_types }
            }
            "GetTableTypes" => Self::TableTypes,
            "GetColumns" => Self::Columns {
                schemas: schemas()?,
                tables: names()?,
                columns: Pattern::new(request.text(5), false)?,
            },
            "GetFunctions" => Self::Functions { schemas: schemas()?, functions: names()? },
            "GetPrimaryKeys" => Self::PrimaryKeys,
            "GetCrossReference" => Self::ForeignKeys,
            _ => return Ok(None),
        }))
    }

    /// Its number in `TOperationType`.
    pub fn operation_type(&self) -> i32 {
        match self {
            Self::TypeInfo => 1,
            Self::Catalogs => 2,
            Self::Schemas(_) => 3,
            Self::Tables { .. } => 4,
            Self::TableTypes => 5,
            Self::Columns { .. } => 6,
            Self::Functions { .. } | Self::PrimaryKeys | Self::ForeignKeys => 7,
        }
    }

    pub async fn answer(self, session: RemoteSession) -> Result<Cursor, RemoteError> {
        match self {
            Self::TypeInfo => result(TYPE_INFO, TYPES.map(type_info)),
            Self::Catalogs => result("TABLE_CAT STRING", []),
            Self::PrimaryKeys => result(PRIMARY_KEYS, []),
            Self::ForeignKeys => result(FOREIGN_KEYS, []),
            Self::TableTypes => result(
                "TABLE_TYPE STRING",
                ["TABLE", "VIEW"].map(|name| Row::default().with("TABLE_TYPE", name)),
            ),
            Self::Schemas(pattern) => {
                let names = schemas(&session, &pattern).await?.into_iter();
                let rows =
                    names.map(|name| Row::default().with("TABLE_SCHEM", name).with("TABLE_CATALOG", ""));
                result("TABLE_SCHEM STRING, TABLE_CATALOG STRING", rows)
            }
            Self::Tables { schemas, tables: names, table_types } => {
                let mut rows = tables(&session, &schemas, &names).await?;
                rows.retain(|row| {
                    table_types.is_empty() || table_types.iter().any(|one| one == row.get("TABLE_TYPE"))
                });
                result(TABLES, rows)
            }
            Self::Columns { schemas, tables: names, columns: pattern } => {
                let mut found = tables(&session, &schemas, &names).await?;
                found.sort_by_key(|table| table.get("TABLE_TYPE") == "VIEW");
                let mut rows = Vec::new();
                for table in &found {
                    rows.extend(columns(&session, table).await?);
                }
                result(COLUMNS, rows.into_iter().filter(|row| pattern.matches(row.get("COLUMN_NAME"))))
            }
            Self::Functions { schemas, functions: names } => {
                result(FUNCTIONS, functions(&session, &schemas, &names).await?)
            }
        }
    }
}

/// A name as SQL, also if it is a keyword.
pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// `columns` is in DDL.
fn result(columns: &str, rows: impl IntoIterator<Item = Row>) -> Result<Cursor, RemoteError> {
    let DataType::Struct(fields) = DataType::from_ddl(columns)? else { return Err(internal(columns)) };
    let rows: Vec<Row> = rows.into_iter().collect();
    let mut arrays = Vec::new();
    for field in &fields {
        let texts: ArrayRef = Arc::new(StringArray::from_iter(rows.iter().map(|row| row.0.get(&field.name))));
        arrays.push((&field.name, cast(&texts, &arrow_type(&field.data_type)).map_err(internal)?));
    }
    let batch = RecordBatch::try_from_iter(arrays).map_err(internal)?;
    Cursor::of_metadata(fields, batch)
}

fn internal(error: impl ToString) -> RemoteError {
    RemoteError::new("XX000", error.to_string())
}

/// All of a small result.
pub async fn collect(mut result: Rows) -> Result<Vec<Row>, RemoteError> {
    let mut rows = Vec::new();
    while let Some(batch) = result.next().await? {
        let first = rows.len();
        rows.resize_with(first + batch.num_rows(), Row::default);
        for (field, column) in
            result.fields.iter().zip(batch.columns()).filter(|(_, one)| !one.data_type().is_nested())
        {
            let texts = cast(column, &arrow::datatypes::DataType::Utf8).map_err(internal)?;
            for (row, text) in rows[first..].iter_mut().zip(texts.as_string::<i32>()) {
                row.0.extend(text.map(|text| (field.name.clone(), text.to_owned())));
            }
        }
    }
    Ok(rows)
}

/// A list leaves out what has just been dropped, and what the user may not see.
async fn collect_visible(result: Result<Rows, RemoteError>) -> Result<Vec<Row>, RemoteError> {
    const HIDDEN: [&str; 3] = ["INSUFFICIENT_PERMISSIONS", "TABLE_OR_VIEW_NOT_FOUND", "SCHEMA_NOT_FOUND"];
    match result {
        Err(error) if HIDDEN.contains(&error.condition.as_str()) => Ok(Vec::new()),
        result => collect(result?).await,
    }
}

async fn schemas(session: &RemoteSession, pattern: &Pattern) -> Result<Vec<String>, RemoteError> {
    let rows = collect(session.sql("SHOW DATABASES").await?).await?;
    let names = rows.iter().map(|row| row.get("namespace")).chain([GLOBAL_TEMP]);
    Ok(names.filter(|name| pattern.matches(name)).map(str::to_owned).collect())
}

/// As in Spark, the session's temporary views have no schema, and are listed for any.
async fn tables(
    session: &RemoteSession,
    in_schemas: &Pattern,
    names: &Pattern,
) -> Result<Vec<Row>, RemoteError> {
    let row = |schema: Option<&str>, name: &str, is_view: bool, remarks: &str| {
        Row::default()
            .with("TABLE_CAT", "")
            .with_optional("TABLE_SCHEM", schema)
            .with("TABLE_NAME", name)
            .with("TABLE_TYPE", if is_view { "VIEW" } else { "TABLE" })
            .with("REMARKS", remarks)
    };

    let mut rows = Vec::new();
    for schema in schemas(session, in_schemas).await?.iter().filter(|schema| *schema != GLOBAL_TEMP) {
        let listed = collect_visible(session.list_tables(quoted(schema)).await).await?;
        for table in listed.iter().filter(|table| table.get("isTemporary") != "true") {
            rows.push(row(
                Some(schema),
                table.get("name"),
                table.get("tableType") == "VIEW",
                table.get("description"),
            ));
        }
    }
    for view in collect(session.sql(&format!("SHOW VIEWS IN {GLOBAL_TEMP}")).await?).await? {
        let schema = Some(view.get("namespace")).filter(|schema| !schema.is_empty());
        if schema.is_none_or(|schema| in_schemas.matches(schema)) {
            rows.push(row(schema, view.get("viewName"), true, ""));
        }
    }
    rows.retain(|row| names.matches(row.get("TABLE_NAME")));
    Ok(rows)
}

async fn columns(session: &RemoteSession, table: &Row) -> Result<Vec<Row>, RemoteError> {
    let schema = table.0.get("TABLE_SCHEM").map(String::as_str);
    let name: Vec<String> = schema.into_iter().chain([table.get("TABLE_NAME")]).map(quoted).collect();
    let listed = collect_visible(session.list_columns(name.join(".")).await).await?;

    let row = |(position, column): (i32, &Row)| {
        // The catalog does not quote the names of a struct's fields, so its text cannot always be read.
        let text = column.get("dataType");
        let data_type = DataType::from_ddl(text).ok();
        let is_nullable = column.get("nullable") == "true";
        Row::default()
            .with_optional("TABLE_SCHEM", schema)
            .with("TABLE_NAME", table.get("TABLE_NAME"))
            .with("COLUMN_NAME", column.get("name"))
            .with("DATA_TYPE", data_type.as_ref().map_or(1111, |known| type_ids(known).jdbc))
            .with("TYPE_NAME", data_type.as_ref().map_or_else(|| text.to_uppercase(), DataType::sql))
            .with_optional("COLUMN_SIZE", data_type.as_ref().and_then(column_size))
            .with_optional("DECIMAL_DIGITS", data_type.as_ref().and_then(decimal_digits))
            .with_optional("NUM_PREC_RADIX", data_type.as_ref().is_some_and(is_number).then_some(10))
            .with("NULLABLE", i32::from(is_nullable))
            .with("REMARKS", column.get("description"))
            .with("ORDINAL_POSITION", position)
            .with("IS_NULLABLE", if is_nullable { "YES" } else { "NO" })
            .with("IS_AUTO_INCREMENT", "NO")
    };
    Ok((1..).zip(&listed).map(row).collect())
}

fn is_number(data_type: &DataType) -> bool {
    use DataType::{Byte, Decimal, Double, Float, Integer, Long, Short};
    matches!(data_type, Byte | Short | Integer | Long | Float | Double | Decimal { .. })
}

/// Spark gives the bytes of a value, where JDBC means its digits.
fn column_size(data_type: &DataType) -> Option<u32> {
    match data_type {
        DataType::Null | DataType::Boolean | DataType::Byte => Some(1),
        DataType::Short => Some(2),
        DataType::Integer | DataType::Float | DataType::Date | DataType::YearMonthInterval { .. } => Some(4),
        DataType::Decimal { precision: 19.., .. } | DataType::CalendarInterval => Some(16),
        DataType::Long
        | DataType::Double
        | DataType::Decimal { .. }
        | DataType::Timestamp
        | DataType::TimestampNtz
        | DataType::DayTimeInterval { .. } => Some(8),
        DataType::Char(length) => Some(*length),
        DataType::Struct(fields) => fields.iter().map(|field| column_size(&field.data_type)).sum(),
        _ => None,
    }
}

fn decimal_digits(data_type: &DataType) -> Option<i8> {
    match data_type {
        DataType::Boolean | DataType::Integer => Some(0),
        DataType::Float => Some(7),
        DataType::Double => Some(15),
        DataType::Decimal { scale, .. } => Some(*scale),
        DataType::Timestamp | DataType::TimestampNtz => Some(6),
        _ => None,
    }
}

async fn functions(
    session: &RemoteSession,
    in_schemas: &Pattern,
    names: &Pattern,
) -> Result<Vec<Row>, RemoteError> {
    let mut rows = Vec::new();
    for schema in schemas(session, in_schemas).await?.iter().filter(|schema| *schema != GLOBAL_TEMP) {
        let listed = collect_visible(session.list_functions(quoted(schema)).await).await?;
        rows.extend(listed.iter().filter(|function| names.matches(function.get("name"))).map(|function| {
            Row::default()
                .with("FUNCTION_CAT", "")
                .with("FUNCTION_SCHEM", schema)
                .with("FUNCTION_NAME", function.get("name"))
                .with("REMARKS", function.get("description"))
                .with("FUNCTION_TYPE", 0)
                .with("SPECIFIC_NAME", function.get("name"))
        }));
    }
    Ok(rows)
}

fn type_info((name, jdbc_type, digits): (&str, i32, Option<i32>)) -> Row {
    let is_searchable = !["ARRAY", "MAP", "STRUCT"].contains(&name);
    Row::default()
        .with("TYPE_NAME", name)
        .with("DATA_TYPE", jdbc_type)
        .with_optional("PRECISION", digits)
        .with("NULLABLE", 1)
        .with("CASE_SENSITIVE", name == "STRING")
        .with("SEARCHABLE", if is_searchable { 3 } else { 0 })
        .with("UNSIGNED_ATTRIBUTE", digits.is_none())
        .with("FIXED_PREC_SCALE", false)
        .with("AUTO_INCREMENT", false)
        .with("MINIMUM_SCALE", 0)
        .with("MAXIMUM_SCALE", 0)
        .with_optional("NUM_PREC_RADIX", digits.map(|_| 10))
}
