//! Questions about names, and small changes: `spark.catalog`, `SHOW`, `DESCRIBE`.

use super::rows::Answer;
use super::{Definition, GLOBAL, Table, alter, describe, describe_json, functions};
use crate::context::StatementContext;
use firesteel_sources::catalog::DatabaseMetadata;
use firesteel_spark_sql::{keywords, parse_name};
use firesteel_spark_tree::{Condition, DataType, Options, TableDefinition};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) type Arguments = BTreeMap<String, String>;

/// Answers one question. Its name is the protocol's, or the statement's: `list_tables`, `show_tables`.
pub fn answer(cx: &StatementContext<'_>, question: &str, arguments: &Arguments) -> Result<Answer, Condition> {
    let session = cx.session;
    let argument = |name: &str| arguments.get(name).map(String::as_str);
    let wanted = |name: &str| {
        argument(name).ok_or_else(|| crate::convert::invalid(format!("{question} needs a {name}")))
    };
    let flag = |name: &str| argument(name) == Some("true");
    let matches = |name: &str| argument("pattern").is_none_or(|pattern| like(pattern, name));
    let database = argument("database").map(parts).unwrap_or_default();
    let table = || cx.table(&name(arguments)?);
    let function = || wanted("function").map(|name| [database.clone(), parts(name)].concat());
    let catalogs = || cx.catalogs().names().into_iter().filter(|name| matches(name));
    let one = Answer::default;
    let yes_or_no = |answer: bool| one().flags("value", [answer]);
    let is_of_directories =
        question.ends_with("_partition") || ["show_partitions", "list_partitions"].contains(&question);
    if is_of_directories && table()?.is_lake_table() {
        return Err(Condition::unsupported("managing the partitions of a lake table")
            .instead("SELECT * FROM t.partitions, and DELETE"));
    }
    Ok(match question {
        "current_catalog" => one().text("value", [cx.catalog(None)?.name().to_owned()]),
        "current_database" => one().text("value", [session.database()]),
        "set_current_catalog" => cx.use_catalog(wanted("catalog")?).map(|()| one())?,
        "set_current_database" => cx.use_database(&database).map(|()| one())?,
        "list_catalogs" => one().text("name", catalogs()).perhaps("description", catalogs().map(|_| None)),
        "show_catalogs" => one().text("catalog", catalogs()),
        "list_databases" | "show_databases" => {
            let catalog = cx.catalog(argument("catalog").map(|name| parts(name).join(".")).as_deref())?;
            let names = cx.in_catalog(catalog.list_databases())?.into_iter().filter(|name| matches(name));
            if question == "show_databases" {
                return Ok(one().text("namespace", names));
            }
            let all = names.filter_map(|name| cx.in_catalog(catalog.load_database(&name)).transpose());
            databases(catalog.name(), &all.collect::<Result<Vec<_>, _>>()?)
        }
        "get_database" => {
            cx.database(&database).map(|(catalog, found)| databases(catalog.name(), &[found]))?
        }
        "database_exists" => yes_or_no(is_found(cx.database(&database))?),
        "create_database" => {
            let mut properties = options(arguments);
            let (location, comment) = (properties.remove("location"), properties.remove("comment"));
            let new = DatabaseMetadata { location, comment, properties, ..DatabaseMetadata::default() };
            cx.create_database(&database, new, flag("if_not_exists")).map(|()| one())?
        }
        "drop_database" => cx.drop_database(&database, flag("if_exists"), flag("cascade")).map(|()| one())?,
        "list_tables" | "list_views" | "show_tables" | "show_views" | "show_table_extended" => {
            let mut tables = cx.tables(&database)?;
            tables.extend(session.views());
            let only_views = question.ends_with("views");
            tables.retain(|table| matches(&table.name) && (!only_views || table.is_view()));
            let shown = one()
                .text("namespace", tables.iter().map(|table| table.database.clone().unwrap_or_default()))
                .text(
                    if only_views { "viewName" } else { "tableName" },
                    tables.iter().map(|table| table.name.clone()),
                )
                .flags("isTemporary", tables.iter().map(|table| table.is_temporary()));
            match question {
                "list_tables" | "list_views" => listed(&tables),
                "show_table_extended" => {
                    let information = |table: &Arc<Table>| {
                        Ok(describe::information(table, cx.one_partition(table, arguments)?.as_deref()))
                    };
                    shown.text(
                        "information",
                        tables.iter().map(information).collect::<Result<Vec<_>, Condition>>()?,
                    )
                }
                _ => shown,
            }
        }
        "get_table" => listed(&[table()?]),
        "table_exists" => yes_or_no(is_found(table())?),
        "list_columns" => {
            let table = table()?;
            let fields: Vec<_> =
                table.schema.iter().cloned().map(firesteel_spark_tree::Field::with_lengths_in_type).collect();
            let (partitions, cluster_by) = (table.partition_by(), table.cluster_by());
            let buckets = table.buckets().map(|buckets| buckets.columns).unwrap_or_default();
            one()
                .text("name", fields.iter().map(|field| field.name.clone()))
                .perhaps("description", fields.iter().map(firesteel_spark_tree::Field::comment))
                .text("dataType", fields.iter().map(|field| field.data_type.simple_string()))
                .flags("nullable", fields.iter().map(|field| field.nullable))
                .flags("isPartition", fields.iter().map(|field| partitions.contains(&field.name)))
                .flags(
                    "isBucket",
                    fields.iter().map(|field| buckets.iter().any(|name| cx.is_same_name(name, &field.name))),
                )
                .flags(
                    "isCluster",
                    fields.iter().map(|field| {
                        cluster_by.iter().any(|path| cx.is_same_name(&path.join("."), &field.name))
                    }),
                )
        }
        "show_columns" => {
            let table = table()?;
            if database.last().is_some_and(|name| table.database.as_ref() != Some(&name.to_lowercase())) {
                let message = format!("SHOW COLUMNS names two databases for `{}`; leave one out", table.name);
                return Err(Condition::new("SHOW_COLUMNS_WITH_CONFLICT_NAMESPACE", "42K05", message));
            }
            one().text("col_name", table.schema.iter().map(|field| field.name.clone()))
        }
        "describe_table" => {
            let table = cx.as_it_is_read(table()?);
            describe::table(&table, flag("extended"), cx.one_partition(&table, arguments)?.as_deref())
        }
        "describe_json" => describe_json::table(&cx.as_it_is_read(table()?)),
        "describe_column" => describe::one_column(&*table()?, &parts(wanted("column")?), flag("extended"))?,
        "describe_query" => describe::query(cx, wanted("query")?)?,
        "describe_database" => {
            let (catalog, database) = cx.database(&database)?;
            describe::database(catalog.name(), &database, flag("extended"))
        }
        "show_create_table" | "get_create_table_string" => describe::create_table(&*table()?)?,
        "show_current_namespace" => one()
            .text("catalog", [cx.catalog(None)?.name().to_owned()])
            .text("namespace", [session.database()]),
        "drop_temp_view" => yes_or_no(session.drop_view(&last(wanted("view")?))),
        "drop_global_temp_view" => yes_or_no(cx.drop_temporary(&[GLOBAL.to_owned(), last(wanted("view")?)])),
        "drop_table" => cx.drop_table(&name(arguments)?, flag("if_exists"), false, false).map(|()| one())?,
        "drop_view" => {
            cx.drop_table(&parse_name(wanted("view")?)?, flag("if_exists"), true, false).map(|()| one())?
        }
        "create_table" => cx.create_table(definition(arguments)?).map(|()| one())?,
        "create_table_like" => {
            let like = cx.table(&parse_name(wanted("like")?)?)?;
            cx.create_table(alter::like(definition(arguments)?, &like)?).map(|()| one())?
        }
        "add_partition" => cx.add_partition(&*table()?, arguments).map(|()| one())?,
        "drop_partition" | "truncate_partition" => {
            cx.clear_partitions(&*table()?, arguments, question == "drop_partition").map(|()| one())?
        }
        "list_functions" | "show_functions" => {
            let mut found = cx.function_names(&database, argument("scope").unwrap_or_default())?;
            found.retain(|(name, _)| matches(name));
            match question {
                "list_functions" => functions::listed(&found),
                _ => one().text(
                    "function",
                    found.iter().map(|(name, place)| functions::full_name(name, place.as_ref())),
                ),
            }
        }
        "get_function" => functions::listed(&[cx.any_function(&function()?)?]),
        "function_exists" => yes_or_no(is_found(cx.any_function(&function()?))?),
        // Functions are read anew for each query.
        "refresh_function" => cx.any_function(&function()?).map(|_| one())?,
        "describe_function" => cx.describe_function(&function()?, flag("extended"))?,
        "drop_function" => {
            cx.drop_function(&function()?, flag("temporary"), flag("if_exists")).map(|()| one())?
        }
        "sql_keywords" => {
            let is_enforced =
                cx.functions.ansi && cx.functions.conf.flag("spark.sql.ansi.enforceReservedKeywords", false);
            one()
                .text("keyword", keywords().map(|(word, _)| word.to_owned()))
                .flags("reserved", keywords().map(|(_, is_reserved)| is_reserved && is_enforced))
        }
        "analyze_tables" => cx.database(&database).map(|_| one())?,
        "is_cached" => {
            let subject = table()?.subject();
            yes_or_no(session.cache().level(&subject).is_some())
        }
        "cache_table" | "uncache_table" | "refresh_table" | "recover_partitions" | "analyze_table" => {
            let subject = table()?.subject();
            match question {
                "cache_table" => session.cache().persist(subject, crate::session_cache::MEMORY_AND_DISK),
                "uncache_table" => session.cache().unpersist(&subject),
                _ => {
                    if let Definition::Temporary(view) = &table()?.definition {
                        view.query.binding.refresh(&|_| true);
                    }
                    session.cache().refresh(&subject);
                }
            }
            one()
        }
        "clear_cache" => {
            session.cache().clear_cache();
            one()
        }
        "refresh_by_path" => cx.changed(wanted("path")?).map(|()| one())?,
        "truncate_table" => cx.truncate(&name(arguments)?).map(|()| one())?,
        "show_partitions" | "list_partitions" => {
            one().text("partition", cx.selected_partitions(&*table()?, arguments)?)
        }
        "get_table_properties" | "show_tblproperties" => describe::properties(&*table()?, argument("key")),
        other => return Err(Condition::unsupported(format!("{} of the catalog", other.replace('_', " ")))),
    })
}

/// A text that is no name of SQL is one part.
fn parts(name: &str) -> Vec<String> {
    parse_name(name).unwrap_or_else(|_| vec![name.to_owned()])
}

/// A name's last part: `` spark_catalog.`my db` `` is `my db`.
fn last(name: &str) -> String {
    parts(name).pop().unwrap_or_default()
}

fn name(arguments: &Arguments) -> Result<Vec<String>, Condition> {
    let table = arguments.get("table").ok_or_else(|| crate::convert::invalid("a table's name is missing"))?;
    let name = parse_name(table)?;
    Ok(match (name.len(), arguments.get("database")) {
        (1, Some(database)) => [parts(database), name].concat(),
        _ => name,
    })
}

/// Nothing exists in a catalog that does not. A warehouse that cannot be read is still an error.
fn is_found<T>(outcome: Result<T, Condition>) -> Result<bool, Condition> {
    match outcome {
        Err(error)
            if error.name.ends_with("_NOT_FOUND")
                || ["REQUIRES_SINGLE_PART_NAMESPACE", "UNRESOLVED_ROUTINE"]
                    .contains(&error.name.as_str()) =>
        {
            Ok(false)
        }
        outcome => outcome.map(|_| true),
    }
}

fn listed(tables: &[Arc<Table>]) -> Answer {
    let kind = |table: &Table| if table.is_temporary() { "TEMPORARY" } else { describe::kind(table) };
    Answer::default()
        .text("name", tables.iter().map(|table| table.name.clone()))
        .perhaps("catalog", tables.iter().map(|table| table.catalog_name().map(str::to_owned)))
        .names("namespace", tables.iter().map(|table| Some(table.database.iter().cloned().collect())))
        .perhaps("description", tables.iter().map(|table| table.comment.clone()))
        .text("tableType", tables.iter().map(|table| kind(table).to_owned()))
        .flags("isTemporary", tables.iter().map(|table| table.is_temporary()))
}

fn databases(catalog: &str, all: &[DatabaseMetadata]) -> Answer {
    let uri = |database: &DatabaseMetadata| match database.location.as_deref().unwrap_or_default() {
        path if path.starts_with('/') => format!("file:{path}"),
        url => firesteel_common::redacted(url).into_owned(),
    };
    Answer::default()
        .text("name", all.iter().map(|database| database.name.clone()))
        .perhaps("catalog", all.iter().map(|_| Some(catalog.to_owned())))
        .perhaps("description", all.iter().map(|database| Some(describe::comment_of(database))))
        .text("locationUri", all.iter().map(uri))
}

fn options(arguments: &Arguments) -> Options {
    let options = arguments.iter().filter_map(|(key, value)| Some((key.strip_prefix("option.")?, value)));
    options.map(|(key, value)| (key.to_owned(), value.clone())).collect()
}

fn definition(arguments: &Arguments) -> Result<TableDefinition, Condition> {
    let argument = |name: &str| arguments.get(name).filter(|text| !text.is_empty()).cloned();
    let schema = argument("schema").map(|json| DataType::from_json(&json)).transpose()?;
    Ok(TableDefinition {
        name: name(arguments)?,
        schema: schema.filter(|schema| matches!(schema, DataType::Struct(fields) if !fields.is_empty())),
        format: argument("format"),
        options: options(arguments),
        location: argument("path"),
        comment: argument("comment"),
        if_not_exists: argument("if_not_exists").is_some_and(|flag| flag == "true"),
        ..TableDefinition::default()
    })
}

/// Spark's patterns: `*` is anything, `|` separates several, case does not matter.
fn like(pattern: &str, name: &str) -> bool {
    let name = name.to_lowercase();
    pattern.to_lowercase().split('|').any(|one| matches(one.trim(), &name))
}

fn matches(pattern: &str, name: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else { return pattern == name };
    let Some(mut rest) = name.strip_prefix(first) else { return false };
    let mut parts: Vec<&str> = others.split('*').collect();
    let last = parts.pop().unwrap_or_default();
    for part in parts {
        match rest.split_once(part) {
            Some((_, behind)) => rest = behind,
            None => return false,
        }
    }
    rest.ends_with(last)
}
