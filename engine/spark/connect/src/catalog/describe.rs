//! What `DESCRIBE` and `SHOW CREATE TABLE` say.

use super::rows::Answer;
use super::{CATALOG, DEFAULT, Rows, Table};
use crate::planner::Planner;
use firesteel_spark_tree::{Condition, Field, Statement, quoted_if_needed};

type Row = (String, String, Option<String>);

pub fn table(table: &Table, extended: bool) -> Answer {
    let mut rows: Vec<Row> = table.schema.iter().map(column).collect();
    let partitions = partitions(table);
    let mut more = |name: &str, value: &str, comment: &str| {
        rows.push((name.to_owned(), value.to_owned(), Some(comment.to_owned())));
    };
    if !partitions.is_empty() {
        more("# Partition Information", "", "");
        more("# col_name", "data_type", "comment");
        rows.extend(table.schema.iter().filter(|field| partitions.contains(&field.name)).map(column));
    }
    if let (true, Rows::Files { format, path, is_managed, .. }) = (extended, &table.rows) {
        let database = table.database.as_deref().unwrap_or_default();
        let kind = if *is_managed { "MANAGED" } else { "EXTERNAL" };
        let about = [
            ("", ""),
            ("# Detailed Table Information", ""),
            ("Catalog", CATALOG),
            ("Database", database),
            ("Table", &table.name),
            ("Type", kind),
            ("Provider", format),
            ("Location", path),
        ];
        rows.extend(about.map(|(name, value)| (name.to_owned(), value.to_owned(), Some(String::new()))));
    }
    columns(&rows)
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
    match firesteel_spark_sql::parse_statement(text)? {
        Statement::Query(query) => {
            let rows: Vec<Row> = planner.resolve(&query)?.fields().iter().map(column).collect();
            Ok(columns(&rows))
        }
        _ => Err(Condition::unsupported("DESCRIBE of a statement without rows")),
    }
}

fn info(rows: &[(&str, String)]) -> Answer {
    Answer::default()
        .text("info_name", rows.iter().map(|(name, _)| (*name).to_owned()))
        .text("info_value", rows.iter().map(|(_, value)| value.clone()))
}

pub fn one_column(table: &Table, name: &str) -> Result<Answer, Condition> {
    let field = table.schema.iter().find(|field| field.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let message = format!("{} has no column `{name}`", table.name);
        let proposal: Vec<_> = table.schema.iter().map(|field| format!("`{}`", field.name)).collect();
        Condition::new("UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703", message)
            .with("objectName", format!("`{name}`"))
            .with("proposal", proposal.join(", "))
    })?;
    Ok(info(&[
        ("col_name", field.name.clone()),
        ("data_type", field.data_type.simple_string()),
        ("comment", field.comment().unwrap_or_else(|| "NULL".to_owned())),
    ]))
}

pub fn database(planner: &Planner<'_>, name: &str, extended: bool) -> Answer {
    let comment = if name == DEFAULT { "default database" } else { "" };
    let mut rows = vec![
        ("Catalog Name", CATALOG.to_owned()),
        ("Namespace Name", name.to_owned()),
        ("Comment", comment.to_owned()),
        ("Location", planner.location(name)),
    ];
    if extended {
        rows.push(("Properties", String::new()));
    }
    info(&rows)
}

/// The statement that makes such a table.
pub fn create_table(table: &Table) -> Result<Answer, Condition> {
    let Rows::Files { format, path, partition_by, is_managed, .. } = &table.rows else {
        return Err(Condition::unsupported("SHOW CREATE TABLE of a view"));
    };
    let column = |field: &Field| {
        let comment = field.comment().map(|comment| format!(" COMMENT '{}'", comment.replace('\'', "\\'")));
        format!(
            "  {} {}{}",
            quoted_if_needed(&field.name),
            field.data_type.sql(),
            comment.unwrap_or_default()
        )
    };
    let columns: Vec<_> = table.schema.iter().map(column).collect();
    let database = table.database.as_deref().unwrap_or_default();
    let name = format!("{CATALOG}.{}.{}", quoted_if_needed(database), quoted_if_needed(&table.name));
    let mut text = format!("CREATE TABLE {name} (\n{})\nUSING {format}\n", columns.join(",\n"));
    if !partition_by.is_empty() {
        let names: Vec<_> = partition_by.iter().map(|name| quoted_if_needed(name)).collect();
        text.push_str(&format!("PARTITIONED BY ({})\n", names.join(", ")));
    }
    if !is_managed {
        text.push_str(&format!("LOCATION '{path}'\n"));
    }
    Ok(Answer::default().text("createtab_stmt", [text]))
}

pub fn partitions(table: &Table) -> Vec<String> {
    match &table.rows {
        Rows::View(_) => Vec::new(),
        Rows::Files { partition_by, .. } => partition_by.clone(),
    }
}
