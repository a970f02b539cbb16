//! What `DESCRIBE`, `SHOW TABLE EXTENDED`, `SHOW TBLPROPERTIES` and `SHOW CREATE TABLE` say. Tools such as dbt parse these texts.

use super::Table;
use super::clustering::field_at;
use super::partitions::NamedPartition;
use super::rows::Answer;
use crate::context::StatementContext;
use firesteel_common::{redacted, redacted_value};
use firesteel_sources::catalog::HIDDEN;
use firesteel_sources::catalog::{DEFAULT_DATABASE, DatabaseMetadata, Properties, TableKind};
use firesteel_spark_tree::{Condition, DataType, Field, quote_text, quoted_if_needed};

type Row = (String, String, Option<String>);

pub const CREATED_BY: &str = "Firesteel";

pub fn table(table: &Table, extended: bool, partition: Option<&NamedPartition>) -> Answer {
    let declared: Vec<Field> = table
        .schema
        .iter()
        .cloned()
        .map(Field::with_lengths_in_type)
        .map(Field::with_collation_in_type)
        .collect();
    let mut rows: Vec<Row> = declared.iter().map(column).collect();
    let row = |name: &str, value: &str, comment: &str| {
        (name.to_owned(), value.to_owned(), Some(comment.to_owned()))
    };
    let heading = |title: &str| [row(title, "", ""), row("# col_name", "data_type", "comment")];
    if table.partition_by().iter().any(|part| !is_column(table, part)) {
        rows.extend([row("", "", ""), row("# Partitioning", "", "")]);
        rows.extend(
            table.partition_by().iter().enumerate().map(|(at, part)| row(&format!("Part {at}"), part, "")),
        );
    } else if !table.partition_by().is_empty() {
        rows.extend(heading("# Partition Information"));
        rows.extend(declared.iter().filter(|field| table.partition_by().contains(&field.name)).map(column));
    }
    let cluster_by = table.cluster_by();
    if !cluster_by.is_empty() {
        rows.extend(heading("# Clustering Information"));
        let named = |path: &Vec<String>| {
            Some(column(&Field { name: path.join("."), ..field_at(&declared, path)?.clone() }))
        };
        rows.extend(cluster_by.iter().filter_map(named));
    }
    let mut section = |title: &str, lines: Vec<Row>| {
        if !lines.is_empty() {
            rows.extend([row("", "", ""), row(title, "", "")].into_iter().chain(lines));
        }
    };
    let lines =
        |details: Vec<(&str, String)>| details.iter().map(|(name, value)| row(name, value, "")).collect();
    match partition {
        _ if !extended || table.is_temporary() => {}
        None => section("# Detailed Table Information", lines(details(table))),
        Some(partition) => {
            section(
                "# Detailed Partition Information",
                lines([some_details(table, &["Database", "Table"]), of_partition(table, partition)].concat()),
            );
            let storage = ["Num Buckets", "Bucket Columns", "Sort Columns", "Location", "Storage Properties"];
            section("# Storage Information", lines(some_details(table, &storage)));
        }
    }
    let default = |field: &Field| {
        Some((field.name.clone(), field.data_type.simple_string(), Some(field.default_sql()?)))
    };
    section(
        "# Column Default Values",
        declared.iter().filter(|_| !table.is_view()).filter_map(default).collect(),
    );
    columns(&rows)
}

/// A lake table may be partitioned by more, such as `days(ts)`.
fn is_column(table: &Table, name: &str) -> bool {
    table.schema.iter().any(|field| field.name.eq_ignore_ascii_case(name))
}

fn some_details(table: &Table, names: &[&str]) -> Vec<(&'static str, String)> {
    details(table).into_iter().filter(|(name, _)| names.contains(name)).collect()
}

fn of_partition(table: &Table, partition: &NamedPartition) -> Vec<(&'static str, String)> {
    let own = [
        ("Partition Values", format!("[{}]", partition.name.replace('/', ", "))),
        ("Location", redacted(&partition.location).into_owned()),
    ];
    own.into_iter()
        .chain(some_details(table, &["Storage Properties"]))
        .chain(some_details(table, &["Created Time", "Last Access"]))
        .collect()
}

/// Of microseconds since 1970.
pub fn time_text(time: i64) -> Option<String> {
    Some(chrono::DateTime::from_timestamp_micros(time)?.format("%a %b %d %H:%M:%S UTC %Y").to_string())
}

/// `MANAGED`, `EXTERNAL` or `VIEW`.
pub fn kind(table: &Table) -> &'static str {
    table.files().map_or("VIEW", |files| if files.is_managed { "MANAGED" } else { "EXTERNAL" })
}

fn details(table: &Table) -> Vec<(&'static str, String)> {
    let (metadata, files) = (table.metadata(), table.files());
    let view = metadata.and_then(|metadata| metadata.view());
    let catalog = table.catalog_name().unwrap_or_default();
    let buckets = table.buckets();
    let list = |pairs: &Properties| {
        let pairs: Vec<_> = shown(pairs).map(|(key, value)| format!("{key}={value}")).collect();
        (!pairs.is_empty()).then(|| format!("[{}]", pairs.join(", ")))
    };
    let all = [
        ("Catalog", table.catalog_name().map(str::to_owned)),
        ("Database", table.database.clone()),
        ("Table", Some(table.name.clone())),
        ("Owner", metadata.and_then(|metadata| metadata.owner.clone())),
        ("Created Time", metadata.and_then(|metadata| time_text(metadata.created?))),
        ("Last Access", Some("UNKNOWN".to_owned())),
        ("Created By", Some(CREATED_BY.to_owned())),
        ("Type", Some(kind(table).to_owned())),
        ("Provider", files.map(|files| files.format.clone())),
        ("Num Buckets", buckets.as_ref().map(|buckets| buckets.count.to_string())),
        ("Bucket Columns", buckets.as_ref().map(|buckets| name_list(&buckets.columns))),
        ("Sort Columns", buckets.as_ref().map(|buckets| name_list(&buckets.sorted_by))),
        ("Comment", table.comment.clone()),
        ("View Text", view.map(|view| view.text.clone())),
        ("View Original Text", view.map(|view| view.text.clone())),
        ("View Schema Mode", view.map(|view| view.schema_mode.clone())),
        ("View Catalog and Namespace", view.map(|view| format!("{catalog}.{}", view.database))),
        ("View Query Output Columns", view.map(|view| name_list(&view.query_columns))),
        ("Table Properties", metadata.and_then(|metadata| list(&metadata.properties))),
        ("Location", files.map(|files| redacted(&files.location).into_owned())),
        ("Storage Properties", files.and_then(|files| list(&files.options))),
        ("Partition Provider", table.partition_by().first().map(|_| "Catalog".to_owned())),
    ];
    all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// Older releases stored passwords.
pub fn shown(pairs: &Properties) -> impl Iterator<Item = (&String, String)> {
    pairs
        .iter()
        .filter(|(key, _)| !key.starts_with(HIDDEN))
        .map(|(key, value)| (key, redacted_value(key, value).into_owned()))
}

fn name_list(names: &[String]) -> String {
    format!("[{}]", names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", "))
}

/// The column `information` of `SHOW TABLE EXTENDED`.
pub fn information(table: &Table, partition: Option<&NamedPartition>) -> String {
    let text =
        |lines: Vec<(&str, String)>| lines.iter().map(|(name, value)| format!("{name}: {value}\n")).collect();
    if let Some(partition) = partition {
        return text(of_partition(table, partition));
    }
    let mut lines = details(table);
    if !table.partition_by().is_empty() {
        lines.push(("Partition Columns", name_list(table.partition_by())));
    }
    lines.push(("Schema", DataType::Struct(table.schema.clone()).tree_string(None)));
    text(lines)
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
pub fn query(cx: &StatementContext<'_>, text: &str) -> Result<Answer, Condition> {
    let fields = cx.resolve(&cx.parse_query(text)?)?.fields();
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

pub fn one_column(table: &Table, name: &[String], extended: bool) -> Result<Answer, Condition> {
    if name.len() > 1 && field_at(&table.schema, name).is_some() {
        return Err(Condition::unsupported("DESCRIBE of a nested field").instead("DESCRIBE of its column"));
    }
    let at = column_index(&table.name, &table.schema, name.last().map_or("", String::as_str))?;
    let (field, null) =
        (table.schema[at].clone().with_lengths_in_type().with_collation_in_type(), || "NULL".to_owned());
    let mut rows = vec![
        ("col_name", field.name.clone()),
        ("data_type", field.data_type.simple_string()),
        ("comment", field.comment().unwrap_or_else(null)),
    ];
    if extended {
        // No statistics are stored.
        rows.extend(
            ["min", "max", "num_nulls", "distinct_count", "avg_col_len", "max_col_len", "histogram"]
                .map(|name| (name, null())),
        );
        rows.extend(field.default_sql().map(|sql| ("default", sql)));
    }
    Ok(info(&rows))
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
pub fn create_table(cx: &StatementContext<'_>, table: &Table) -> Result<Answer, Condition> {
    let Some(metadata) = table.metadata() else {
        let message = format!("`{}` is a temporary view, which has no stored statement", table.name);
        return Err(Condition::new("EXPECT_PERMANENT_VIEW_NOT_TEMP", "42809", message)
            .with("viewName", format!("`{}`", table.name))
            .with("operation", "SHOW CREATE TABLE"));
    };
    let column = |field: &Field| {
        let data_type = field.clone().with_collation_in_type().data_type;
        let data_type = if table.is_view() { String::new() } else { format!(" {}", data_type.sql()) };
        let comment = field.comment().map(|comment| format!(" COMMENT {}", quote_text(&comment)));
        let default = field.default_sql().filter(|_| !table.is_view()).map(|sql| format!(" DEFAULT {sql}"));
        let generated = field.generation().map(|generation| format!(" {}", generation.sql()));
        let required = (!field.nullable && cx.is_versioned(table)).then(|| " NOT NULL".to_owned());
        let clauses: String = required.into_iter().chain(generated).chain(default).chain(comment).collect();
        format!("  {}{data_type}{clauses}", quoted_if_needed(&field.name))
    };
    let columns = cx.open(table).declaration(cx)?.columns.iter().map(column).collect::<Vec<_>>().join(",\n");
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
            let list = |clause: &str, names: &[String]| {
                let names: Vec<_> = names.iter().map(|name| quoted_if_needed(name)).collect();
                (!names.is_empty()).then(|| format!("{clause} ({})", names.join(", ")))
            };
            let buckets = table.buckets();
            vec![
                Some(format!("CREATE TABLE {} (\n{columns})", full_name(table))),
                Some(format!("USING {}", files.format)),
                pairs("OPTIONS", &files.options),
                match files.partition_by.iter().all(|part| is_column(table, part)) {
                    true => list("PARTITIONED BY", &files.partition_by),
                    false => Some(format!("PARTITIONED BY ({})", files.partition_by.join(", "))),
                },
                buckets.as_ref().and_then(|buckets| list("CLUSTERED BY", &buckets.columns)),
                buckets.as_ref().and_then(|buckets| list("SORTED BY", &buckets.sorted_by)),
                buckets.as_ref().map(|buckets| format!("INTO {} BUCKETS", buckets.count)),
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
