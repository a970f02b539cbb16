//! What `DESCRIBE`, `SHOW TABLE EXTENDED`, `SHOW TBLPROPERTIES` and `SHOW CREATE TABLE` say. Tools such as dbt parse these texts.

use super::Table;
use super::rows::Answer;
use crate::planner::Planner;
use firesteel_common::{redacted, redacted_value};
use firesteel_sources::catalog::{DEFAULT_DATABASE, DatabaseMetadata, Properties, TableKind};
use firesteel_spark_tree::{Condition, DataType, Field, quote_text, quoted_if_needed};

type Row = (String, String, Option<String>);

pub fn table(table: &Table, extended: bool) -> Answer {
    let mut rows: Vec<Row> = table.schema.iter().map(column).collect();
    let row = |name: &str, value: &str, comment: &str| {
        (name.to_owned(), value.to_owned(), Some(comment.to_owned()))
    };
    if !table.partition_by().is_empty() {
        rows.extend([row("# Partition Information", "", ""), row("# col_name", "data_type", "comment")]);
        rows.extend(
            table.schema.iter().filter(|field| table.partition_by().contains(&field.name)).map(column),
        );
    }
    if extended && !table.is_temporary() {
        rows.extend([row("", "", ""), row("# Detailed Table Information", "", "")]);
        rows.extend(details(table).iter().map(|(name, value)| row(name, value, "")));
    }
    columns(&rows)
}

/// `MANAGED`, `EXTERNAL` or `VIEW`.
pub fn kind(table: &Table) -> &'static str {
    table.files().map_or("VIEW", |files| if files.is_managed { "MANAGED" } else { "EXTERNAL" })
}

fn details(table: &Table) -> Vec<(&'static str, String)> {
    let (metadata, files) = (table.metadata(), table.files());
    let view = metadata.and_then(|metadata| metadata.view());
    let catalog = table.catalog_name().unwrap_or_default();
    let created = metadata.and_then(|metadata| chrono::DateTime::from_timestamp_micros(metadata.created?));
    let list = |pairs: &Properties| {
        let pairs: Vec<_> = shown(pairs).map(|(key, value)| format!("{key}={value}")).collect();
        (!pairs.is_empty()).then(|| format!("[{}]", pairs.join(", ")))
    };
    let all = [
        ("Catalog", table.catalog_name().map(str::to_owned)),
        ("Database", table.database.clone()),
        ("Table", Some(table.name.clone())),
        ("Owner", metadata.and_then(|metadata| metadata.owner.clone())),
        ("Created Time", created.map(|time| time.format("%a %b %d %H:%M:%S UTC %Y").to_string())),
        ("Type", Some(kind(table).to_owned())),
        ("Provider", files.map(|files| files.format.clone())),
        ("Comment", table.comment.clone()),
        ("View Text", view.map(|view| view.text.clone())),
        ("View Original Text", view.map(|view| view.text.clone())),
        ("View Schema Mode", view.map(|view| view.schema_mode.clone())),
        ("View Catalog and Namespace", view.map(|view| format!("{catalog}.{}", view.database))),
        ("View Query Output Columns", view.map(|view| name_list(&view.query_columns))),
        ("Table Properties", metadata.and_then(|metadata| list(&metadata.properties))),
        ("Location", files.map(|files| redacted(&files.location).into_owned())),
        ("Storage Properties", files.and_then(|files| list(&files.options))),
    ];
    all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// Older releases stored passwords.
fn shown(pairs: &Properties) -> impl Iterator<Item = (&String, String)> {
    pairs.iter().map(|(key, value)| (key, redacted_value(key, value).into_owned()))
}

fn name_list(names: &[String]) -> String {
    format!("[{}]", names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", "))
}

/// The column `information` of `SHOW TABLE EXTENDED`.
pub fn information(table: &Table) -> String {
    let mut lines = details(table);
    if !table.partition_by().is_empty() {
        lines.push(("Partition Columns", name_list(table.partition_by())));
    }
    lines.push(("Schema", DataType::Struct(table.schema.clone()).tree_string(None)));
    lines.iter().map(|(name, value)| format!("{name}: {value}\n")).collect()
}

/// All properties, or one.
pub fn properties(table: &Table, key: Option<&str>) -> Answer {
    let mut all = Properties::new();
    if let Some(metadata) = table.metadata() {
        all.extend(shown(&metadata.properties).map(|(key, value)| (key.clone(), value)));
        let options = metadata.files().into_iter().flat_map(|files| shown(&files.options));
        all.extend(options.map(|(key, value)| (format!("option.{key}"), value)));
    }
    if let Some(key) = key {
        let missing = || format!("Table {} does not have property: {key}", full_name(table));
        all = Properties::from([(key.to_owned(), all.remove(key).unwrap_or_else(missing))]);
    }
    Answer::default().text("key", all.keys().cloned()).text("value", all.values().cloned())
}

fn full_name(table: &Table) -> String {
    let parts =
        table.catalog_name().into_iter().chain(table.database.as_deref()).chain([table.name.as_str()]);
    parts.map(quoted_if_needed).collect::<Vec<_>>().join(".")
}

fn column(field: &Field) -> Row {
    (field.name.clone(), field.data_type.simple_string(), field.comment())
}

fn columns(rows: &[Row]) -> Answer {
    Answer::default()
        .text("col_name", rows.iter().map(|row| row.0.clone()))
        .text("data_type", rows.iter().map(|row| row.1.clone()))
        .perhaps("comment", rows.iter().map(|row| row.2.clone()))
}

/// A query's columns, without running it.
pub fn query(planner: &Planner<'_>, text: &str) -> Result<Answer, Condition> {
    let fields = planner.resolve(&super::views::parse_query(text)?)?.fields();
    Ok(columns(&fields.iter().map(column).collect::<Vec<_>>()))
}

fn info(rows: &[(&str, String)]) -> Answer {
    Answer::default()
        .text("info_name", rows.iter().map(|(name, _)| (*name).to_owned()))
        .text("info_value", rows.iter().map(|(_, value)| value.clone()))
}

pub fn column_index(table: &str, schema: &[Field], name: &str) -> Result<usize, Condition> {
    schema.iter().position(|field| field.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let proposal: Vec<_> = schema.iter().map(|field| format!("`{}`", field.name)).collect();
        Condition::new(
            "UNRESOLVED_COLUMN.WITH_SUGGESTION",
            "42703",
            format!("{table} has no column `{name}`"),
        )
        .with("objectName", format!("`{name}`"))
        .with("proposal", proposal.join(", "))
    })
}

pub fn one_column(table: &Table, name: &str) -> Result<Answer, Condition> {
    let field = &table.schema[column_index(&table.name, &table.schema, name)?];
    Ok(info(&[
        ("col_name", field.name.clone()),
        ("data_type", field.data_type.simple_string()),
        ("comment", field.comment().unwrap_or_else(|| "NULL".to_owned())),
    ]))
}

pub fn comment_of(database: &DatabaseMetadata) -> String {
    let default = if database.name == DEFAULT_DATABASE { "default database" } else { "" };
    database.comment.as_deref().unwrap_or(default).to_owned()
}

pub fn database(catalog: &str, database: &DatabaseMetadata, extended: bool) -> Answer {
    let mut rows = vec![
        ("Catalog Name", catalog.to_owned()),
        ("Namespace Name", database.name.clone()),
        ("Comment", comment_of(database)),
        ("Location", redacted(database.location.as_deref().unwrap_or_default()).into_owned()),
    ];
    rows.extend(database.owner.clone().map(|owner| ("Owner", owner)));
    if extended {
        let pairs: Vec<_> =
            shown(&database.properties).map(|(key, value)| format!("({key},{value})")).collect();
        rows.push((
            "Properties",
            if pairs.is_empty() { String::new() } else { format!("({})", pairs.join(", ")) },
        ));
    }
    info(&rows)
}

/// The statement that creates such a table or view.
pub fn create_table(table: &Table) -> Result<Answer, Condition> {
    let Some(metadata) = table.metadata() else {
        let message = format!("`{}` is a temporary view, which has no stored statement", table.name);
        return Err(Condition::new("EXPECT_PERMANENT_VIEW_NOT_TEMP", "42809", message)
            .with("viewName", format!("`{}`", table.name))
            .with("operation", "SHOW CREATE TABLE"));
    };
    let column = |field: &Field| {
        let data_type = if table.is_view() { String::new() } else { format!(" {}", field.data_type.sql()) };
        let comment = field.comment().map(|comment| format!(" COMMENT {}", quote_text(&comment)));
        format!("  {}{data_type}{}", quoted_if_needed(&field.name), comment.unwrap_or_default())
    };
    let columns = table.schema.iter().map(column).collect::<Vec<_>>().join(",\n");
    let pairs = |clause: &str, pairs: &Properties| {
        let pairs: Vec<_> = shown(pairs)
            .map(|(key, value)| format!("  {} = {}", quote_text(key), quote_text(&value)))
            .collect();
        (!pairs.is_empty()).then(|| format!("{clause} (\n{})", pairs.join(",\n")))
    };
    let comment = table.comment.as_deref().map(|comment| format!("COMMENT {}", quote_text(comment)));
    let properties = pairs("TBLPROPERTIES", &metadata.properties);
    let clauses = match &metadata.kind {
        TableKind::Table(files) => {
            let partitions: Vec<_> = files.partition_by.iter().map(|name| quoted_if_needed(name)).collect();
            vec![
                Some(format!("CREATE TABLE {} (\n{columns})", full_name(table))),
                Some(format!("USING {}", files.format)),
                pairs("OPTIONS", &files.options),
                (!partitions.is_empty()).then(|| format!("PARTITIONED BY ({})", partitions.join(", "))),
                comment,
                (!files.is_managed).then(|| format!("LOCATION {}", quote_text(&redacted(&files.location)))),
                properties,
            ]
        }
        TableKind::View(view) => {
            let name = [&metadata.database, &table.name].map(|part| quoted_if_needed(part)).join(".");
            let columns =
                if view.schema_mode == "EVOLUTION" { String::new() } else { format!(" (\n{columns})") };
            vec![
                Some(format!("CREATE VIEW {name}{columns}")),
                comment,
                properties,
                Some(format!("WITH SCHEMA {}", view.schema_mode)),
                Some(format!("AS {}", view.text)),
            ]
        }
    };
    let text: String = clauses.into_iter().flatten().map(|clause| clause + "\n").collect();
    Ok(Answer::default().text("createtab_stmt", [text]))
}
