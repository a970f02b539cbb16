//! Runs catalog commands: `spark.catalog`, `SHOW`, `DESCRIBE`.

use super::rows::Answer;
use super::{GLOBAL, Table, alter, describe, describe_json, functions};
use crate::Output;
use crate::cache_target::CacheTarget;
use crate::connector::TableReport;
use crate::context::StatementContext;
use crate::errors::invalid_plan;
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::DatabaseMetadata;
use firesteel_spark_sql::{keywords, parse_name};
use firesteel_spark_tree::{CatalogCommand, Condition, DataType, Node, Options, TableDefinition};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) type Arguments = BTreeMap<String, String>;

pub fn run_command(
    cx: &StatementContext<'_>,
    command: CatalogCommand,
    arguments: &Arguments,
) -> Result<Output, Condition> {
    let session = cx.session;
    let argument = |name: &str| arguments.get(name).map(String::as_str);
    let wanted =
        |name: &str| argument(name).ok_or_else(|| invalid_plan(format!("{command:?} needs a {name}")));
    let flag = |name: &str| argument(name) == Some("true");
    let matches = |name: &str| argument("pattern").is_none_or(|pattern| like(pattern, name));
    let database = argument("database").map(parts).unwrap_or_default();
    let table = || cx.table(&name(arguments)?);
    let function = || wanted("function").map(|name| [database.clone(), parts(name)].concat());
    let catalogs = || cx.catalogs().names().into_iter().filter(|name| matches(name));
    let one = Answer::default;
    let yes_or_no = |answer: bool| one().flags("value", [answer]);

    if command.is_about_partitions() && cx.is_versioned(&*table()?) {
        return Err(Condition::unsupported("managing the partitions of a lake table")
            .instead("SELECT * FROM t.partitions, and DELETE"));
    }
    if let Some(privilege) =
        privilege_for(command).filter(|_| firesteel_sources::authorization::is_enforced())
    {
        cx.authorize(&*table()?, privilege)?;
    }

    let answer = match command {
        CatalogCommand::Grant
        | CatalogCommand::Revoke
        | CatalogCommand::SetOwner
        | CatalogCommand::ShowGrants
        | CatalogCommand::ShowDroppedTables
        | CatalogCommand::UndropTable => super::grants::run(cx, command, arguments)?,
        CatalogCommand::CurrentCatalog => one().text("value", [cx.catalog(None)?.name().to_owned()]),
        CatalogCommand::CurrentDatabase => one().text("value", [session.database()]),
        CatalogCommand::SetCurrentCatalog => cx.use_catalog(wanted("catalog")?).map(|()| one())?,
        CatalogCommand::SetCurrentDatabase => cx.use_database(&database).map(|()| one())?,
        CatalogCommand::ListCatalogs => {
            one().text("name", catalogs()).perhaps("description", catalogs().map(|_| None))
        }
        CatalogCommand::ShowCatalogs => one().text("catalog", catalogs()),
        CatalogCommand::ListDatabases | CatalogCommand::ShowDatabases => {
            let (catalog, names) = cx.databases_in(&argument("catalog").map(parts).unwrap_or_default())?;
            let names = names.into_iter().filter(|name| matches(name));
            if command == CatalogCommand::ShowDatabases {
                return Output::of(&one().text("namespace", names));
            }
            let all = names.filter_map(|name| cx.in_catalog(catalog.load_database(&name)).transpose());
            databases(catalog.name(), &all.collect::<Result<Vec<_>, _>>()?)
        }
        CatalogCommand::GetDatabase => {
            cx.database(&database).map(|(catalog, found)| databases(catalog.name(), &[found]))?
        }
        CatalogCommand::DatabaseExists => yes_or_no(is_found(cx.database(&database))?),
        CatalogCommand::CreateDatabase => {
            let mut properties = options(arguments);
            let (location, comment) = (properties.remove("location"), properties.remove("comment"));
            let new = DatabaseMetadata { location, comment, properties, ..DatabaseMetadata::default() };
            cx.create_database(&database, new, flag("if_not_exists")).map(|()| one())?
        }
        CatalogCommand::DropDatabase => {
            cx.drop_database(&database, flag("if_exists"), flag("cascade")).map(|()| one())?
        }
        CatalogCommand::ListTables
        | CatalogCommand::ListViews
        | CatalogCommand::ShowTables
        | CatalogCommand::ShowViews
        | CatalogCommand::ShowTableExtended => {
            let mut tables = cx.tables(&database)?;
            tables.extend(session.views());
            let only_views = matches!(command, CatalogCommand::ListViews | CatalogCommand::ShowViews);
            tables.retain(|table| matches(&table.name) && (!only_views || table.is_view()));
            let shown = one()
                .text("namespace", tables.iter().map(|table| table.database.clone().unwrap_or_default()))
                .text(
                    if only_views { "viewName" } else { "tableName" },
                    tables.iter().map(|table| table.name.clone()),
                )
                .flags("isTemporary", tables.iter().map(|table| table.is_temporary()));
            match command {
                CatalogCommand::ListTables | CatalogCommand::ListViews => listed(&tables),
                CatalogCommand::ShowTableExtended => {
                    let information = |table: &Arc<Table>| {
                        Ok(describe::information(table, cx.one_partition(table, arguments)?.as_ref()))
                    };
                    shown.text(
                        "information",
                        tables.iter().map(information).collect::<Result<Vec<_>, Condition>>()?,
                    )
                }
                _ => shown,
            }
        }
        CatalogCommand::IsDeltaTable => {
            let name = name(arguments)?;
            let found =
                cx.connectors().of_path(&name).map(|(connector, path)| connector.has_table_at(cx, path));
            one().flags("isDeltaTable", [found.transpose()?.unwrap_or(false)])
        }
        CatalogCommand::ShowTableStats => super::stats::of(cx, &name(arguments)?)?,
        CatalogCommand::GetTable => listed(&[table()?]),
        CatalogCommand::TableExists => yes_or_no(is_found(table())?),
        CatalogCommand::ListColumns => {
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
        CatalogCommand::ShowColumns => {
            let table = table()?;
            if database.last().is_some_and(|name| table.database.as_ref() != Some(&name.to_lowercase())) {
                let message = format!("SHOW COLUMNS names two databases for `{}`; leave one out", table.name);
                return Err(Condition::new("SHOW_COLUMNS_WITH_CONFLICT_NAMESPACE", "42K05", message));
            }
            one().text("col_name", table.schema.iter().map(|field| field.name.clone()))
        }
        CatalogCommand::DescribeTable => {
            let table = cx.as_it_is_read(table()?);
            describe::table(&table, flag("extended"), cx.one_partition(&table, arguments)?.as_ref())
        }
        CatalogCommand::DescribeJson => describe_json::table(&cx.as_it_is_read(table()?)),
        CatalogCommand::DescribeColumn => {
            describe::one_column(&*table()?, &parts(wanted("column")?), flag("extended"))?
        }
        CatalogCommand::DescribeQuery => describe::query(cx, wanted("query")?)?,
        CatalogCommand::DescribeDatabase => {
            let (catalog, database) = cx.database(&database)?;
            describe::database(catalog.name(), &database, flag("extended"))
        }
        CatalogCommand::ShowCreateTable | CatalogCommand::GetCreateTableString => {
            describe::create_table(cx, &*table()?)?
        }
        CatalogCommand::ShowCurrentNamespace => one()
            .text("catalog", [cx.catalog(None)?.name().to_owned()])
            .text("namespace", [session.database()]),
        CatalogCommand::DropTempView => yes_or_no(session.drop_view(&last(wanted("view")?))),
        CatalogCommand::DropGlobalTempView => {
            yes_or_no(cx.drop_temporary(&[GLOBAL.to_owned(), last(wanted("view")?)]))
        }
        CatalogCommand::DropTable => {
            cx.drop_table(&name(arguments)?, flag("if_exists"), false, flag("purge")).map(|()| one())?
        }
        CatalogCommand::DropView => {
            cx.drop_table(&parse_name(wanted("view")?)?, flag("if_exists"), true, false).map(|()| one())?
        }
        CatalogCommand::CreateTable => cx.create_table(definition(arguments)?).map(|()| one())?,
        CatalogCommand::CreateTableLike => {
            let like = cx.table(&parse_name(wanted("like")?)?)?;
            cx.authorize(&like, Privilege::Select)?;
            cx.create_table(alter::like(cx, definition(arguments)?, &like)?).map(|()| one())?
        }
        CatalogCommand::AddPartition => cx.add_partition(&*table()?, arguments).map(|()| one())?,
        CatalogCommand::DropPartition | CatalogCommand::TruncatePartition => cx
            .clear_partitions(&*table()?, arguments, command == CatalogCommand::DropPartition)
            .map(|()| one())?,
        CatalogCommand::ListFunctions | CatalogCommand::ShowFunctions => {
            let mut found = cx.function_names(&database, argument("scope").unwrap_or_default())?;
            found.retain(|(name, _)| matches(name));
            match command {
                CatalogCommand::ListFunctions => functions::listed(&found),
                _ => one().text(
                    "function",
                    found.iter().map(|(name, place)| functions::full_name(name, place.as_ref())),
                ),
            }
        }
        CatalogCommand::GetFunction => functions::listed(&[cx.any_function(&function()?)?]),
        CatalogCommand::FunctionExists => yes_or_no(is_found(cx.any_function(&function()?))?),
        // Functions are read anew for each query.
        CatalogCommand::RefreshFunction => cx.any_function(&function()?).map(|_| one())?,
        CatalogCommand::DescribeFunction => cx.describe_function(&function()?, flag("extended"))?,
        CatalogCommand::DropFunction => {
            cx.drop_function(&function()?, flag("temporary"), flag("if_exists")).map(|()| one())?
        }
        CatalogCommand::SqlKeywords => {
            let is_enforced =
                cx.functions.ansi && cx.functions.conf.flag("spark.sql.ansi.enforceReservedKeywords", false);
            one()
                .text("keyword", keywords().map(|(word, _)| word.to_owned()))
                .flags("reserved", keywords().map(|(_, is_reserved)| is_reserved && is_enforced))
        }
        CatalogCommand::AnalyzeTables => cx.database(&database).map(|_| one())?,
        CatalogCommand::IsCached => {
            let subject = CacheTarget::of_table(&*table()?).subject;
            yes_or_no(session.cache().level(&subject).is_some())
        }
        CatalogCommand::CacheTable
        | CatalogCommand::UncacheTable
        | CatalogCommand::RefreshTable
        | CatalogCommand::RecoverPartitions
        | CatalogCommand::AnalyzeTable => {
            let table = table()?;
            if command == CatalogCommand::RecoverPartitions {
                cx.recover_partitions(
                    &table,
                    argument("mode") != Some("DROP"),
                    matches!(argument("mode"), Some("DROP" | "SYNC")),
                )?;
            }
            match command {
                CatalogCommand::CacheTable => session.cache().persist_table(&table),
                CatalogCommand::UncacheTable => session.cache().unpersist_table(&table),
                CatalogCommand::AnalyzeTable => {}
                _ => {
                    // The names in a SQL view may mean other views by now, whose files are listed again.
                    let mut stored = Vec::from_iter((!table.is_temporary()).then(|| table.subject()));
                    if table.is_view()
                        && let Ok(now) =
                            cx.bind(Node::Table { name: name(arguments)?, options: Options::new() }.into())
                    {
                        now.query.binding.refresh(&|_| true);
                        stored.extend(now.query.binding.stored_tables());
                    }

                    session.cache().refresh_table(&table);
                    session
                        .shared
                        .for_each_cache(|cache| stored.iter().for_each(|table| cache.refresh(table)));
                }
            }
            one()
        }
        CatalogCommand::ClearCache => {
            session.cache().clear_cache();
            one()
        }
        CatalogCommand::RefreshByPath => cx.changed(wanted("path")?).map(|()| one())?,
        CatalogCommand::TruncateTable => cx.truncate(&name(arguments)?).map(|()| one())?,
        CatalogCommand::ShowPartitions | CatalogCommand::ListPartitions => {
            one().text("partition", cx.selected_partitions(&*table()?, arguments)?)
        }
        CatalogCommand::GetTableProperties | CatalogCommand::ShowTblProperties => {
            describe::properties(&*table()?, argument("key"))
        }
        CatalogCommand::DescribeHistory => {
            let limit = argument("limit").and_then(|limit| limit.parse().ok()).unwrap_or(usize::MAX);
            return cx
                .open_named(&name(arguments)?, Privilege::Select)?
                .describe(cx, TableReport::History { limit });
        }
        CatalogCommand::DescribeDetail => {
            return cx.open_named(&name(arguments)?, Privilege::Select)?.describe(cx, TableReport::Detail);
        }
    };
    Output::of(&answer)
}

/// Columns and properties are public. The names of partitions are values of rows.
fn privilege_for(command: CatalogCommand) -> Option<Privilege> {
    match command {
        CatalogCommand::ShowPartitions | CatalogCommand::ListPartitions | CatalogCommand::ShowTableStats => {
            Some(Privilege::Select)
        }
        CatalogCommand::RecoverPartitions => Some(Privilege::Modify),
        _ => command.is_about_partitions().then_some(Privilege::Modify),
    }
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
    let table = arguments.get("table").ok_or_else(|| invalid_plan("a table's name is missing"))?;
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
