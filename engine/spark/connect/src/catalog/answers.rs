//! Questions about names, and small changes: `spark.catalog`, `SHOW`, `DESCRIBE`.

use super::names::find;
use super::rows::Answer;
use super::{CATALOG, DEFAULT, GLOBAL, Rows, Table, exists, no_schema, no_table};
use super::{alter, describe};
use crate::planner::Planner;
use firesteel_spark_sql::parse_name;
use firesteel_spark_tree::{Condition, DataType, Options, quoted_if_needed};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) type Arguments = BTreeMap<String, String>;

/// Answers one question. Its name is the protocol's, or the statement's: `list_tables`, `show_tables`.
pub fn answer(planner: &Planner<'_>, question: &str, arguments: &Arguments) -> Result<Answer, Condition> {
    let (session, shared) = (planner.session, &planner.session.shared);
    let argument = |name: &str| arguments.get(name).map(String::as_str);
    let wanted = |name: &str| {
        argument(name).ok_or_else(|| crate::convert::invalid(format!("{question} needs a {name}")))
    };
    let flag = |name: &str| argument(name) == Some("true");
    let matches = |name: &str| argument("pattern").is_none_or(|pattern| like(pattern, name));
    let database =
        || argument("database").map_or_else(|| session.database(), |name| last(name).to_lowercase());
    let one = Answer::default;
    let yes_or_no = |answer: bool| one().flags("value", [answer]);
    Ok(match question {
        "current_catalog" => one().text("value", [CATALOG.to_owned()]),
        "current_database" => one().text("value", [session.database()]),
        "set_current_catalog" => match wanted("catalog")?.eq_ignore_ascii_case(CATALOG) {
            true => one(),
            false => return Err(no_catalog(wanted("catalog")?)),
        },
        "set_current_database" => {
            let name = last(wanted("database")?);
            if !shared.has_database(&name) {
                return Err(no_schema(&name));
            }
            session.use_database(&name);
            one()
        }
        "list_catalogs" => one()
            .text("name", [CATALOG.to_owned()].into_iter().filter(|name| matches(name)))
            .perhaps("description", {
                let all = [CATALOG].into_iter().filter(|name| matches(name));
                all.map(|_| None)
            }),
        "show_catalogs" => {
            one().text("catalog", [CATALOG.to_owned()].into_iter().filter(|name| matches(name)))
        }
        "list_databases" => databases(
            planner,
            shared.databases().into_iter().map(|(name, _)| name).filter(|name| matches(name)),
        ),
        "show_databases" | "show_namespaces" => one().text(
            "namespace",
            shared.databases().into_iter().map(|(name, _)| name).filter(|name| matches(name)),
        ),
        "get_database" => {
            let name = last(wanted("database")?);
            if !shared.has_database(&name) {
                return Err(no_schema(&name));
            }
            databases(planner, [name.to_lowercase()])
        }
        "database_exists" => yes_or_no(shared.has_database(&last(wanted("database")?))),
        "create_database" => {
            let location = argument("option.location").map(str::to_owned);
            shared.create_database(&last(wanted("database")?), location, flag("if_not_exists"))?;
            one()
        }
        "drop_database" => {
            planner.drop_database(&last(wanted("database")?), flag("if_exists"), flag("cascade"))?;
            one()
        }
        "list_tables" | "list_views" | "show_tables" | "show_views" => {
            let database = database();
            if database != GLOBAL && !shared.has_database(&database) {
                return Err(no_schema(&database));
            }
            let mut tables = shared.tables(&database);
            tables.extend(session.views());
            let only_views = question.ends_with("views");
            tables.retain(|table| matches(&table.name) && (!only_views || is_view(table)));
            match question {
                "list_tables" | "list_views" => listed(&tables),
                _ => one()
                    .text("namespace", tables.iter().map(|table| table.database.clone().unwrap_or_default()))
                    .text(
                        if only_views { "viewName" } else { "tableName" },
                        tables.iter().map(|table| table.name.clone()),
                    )
                    .flags("isTemporary", tables.iter().map(|table| is_temporary(table))),
            }
        }
        "get_table" => listed(&[table(planner, &name(arguments)?)?]),
        "table_exists" => yes_or_no(find(session, &name(arguments)?).is_some()),
        "list_columns" => {
            let table = table(planner, &name(arguments)?)?;
            let fields = &table.schema;
            let partitions = describe::partitions(&table);
            one()
                .text("name", fields.iter().map(|field| field.name.clone()))
                .perhaps("description", fields.iter().map(firesteel_spark_tree::Field::comment))
                .text("dataType", fields.iter().map(|field| field.data_type.simple_string()))
                .flags("nullable", fields.iter().map(|field| field.nullable))
                .flags("isPartition", fields.iter().map(|field| partitions.contains(&field.name)))
                .flags("isBucket", fields.iter().map(|_| false))
                .flags("isCluster", fields.iter().map(|_| false))
        }
        "show_columns" => {
            let table = table(planner, &name(arguments)?)?;
            one().text("col_name", table.schema.iter().map(|field| field.name.clone()))
        }
        "describe_table" => describe::table(table(planner, &name(arguments)?)?.as_ref(), flag("extended")),
        "describe_column" => {
            describe::one_column(table(planner, &name(arguments)?)?.as_ref(), &last(wanted("column")?))?
        }
        "describe_query" => describe::query(planner, wanted("query")?)?,
        "describe_database" => {
            let name = last(wanted("database")?);
            match shared.has_database(&name) {
                true => describe::database(planner, &name.to_lowercase(), flag("extended")),
                false => return Err(no_schema(&name)),
            }
        }
        "show_create_table" => describe::create_table(table(planner, &name(arguments)?)?.as_ref())?,
        "get_create_table_string" => describe::create_table(table(planner, &name(arguments)?)?.as_ref())?,
        "show_current_namespace" => {
            one().text("catalog", [CATALOG.to_owned()]).text("namespace", [session.database()])
        }
        "drop_temp_view" => yes_or_no(session.drop_view(&last(wanted("view")?))),
        "drop_global_temp_view" => yes_or_no(shared.remove(GLOBAL, &last(wanted("view")?)).is_some()),
        "drop_table" => drop_table(planner, &name(arguments)?, flag("if_exists"), false)?,
        "drop_view" => drop_table(planner, &parse_name(wanted("view")?)?, flag("if_exists"), true)?,
        "create_table" => create_table(planner, arguments)?,
        "create_table_like" => match find(session, &name(arguments)?) {
            Some(_) if flag("if_not_exists") => one(),
            Some(table) => return Err(exists(&table.name, false)),
            None => {
                let like = table(planner, &parse_name(wanted("like")?)?)?;
                alter::create_like(planner, &name(arguments)?, &like, arguments).map(|()| one())?
            }
        },
        "add_columns" => alter::add_columns(planner, &*table(planner, &name(arguments)?)?, wanted("schema")?)
            .map(|()| one())?,
        "drop_partition" => {
            let name = name(arguments)?;
            alter::drop_partition(planner, &name, &*table(planner, &name)?, arguments).map(|()| one())?
        }
        "list_functions" => {
            functions(function_names(session, "").into_iter().filter(|name| matches(name)).collect())
        }
        "get_function" => match last(wanted("function")?) {
            name if is_function(session, &name) => functions(vec![name]),
            name => return Err(firesteel_spark_functions::unresolved(&name)),
        },
        "is_cached" => {
            let subject = table(planner, &name(arguments)?)?.subject();
            yes_or_no(session.cache().level(&subject).is_some())
        }
        "cache_table" | "uncache_table" | "refresh_table" | "recover_partitions" | "analyze_table" => {
            let subject = table(planner, &name(arguments)?)?.subject();
            match question {
                "cache_table" => session.cache().persist(subject, crate::session_cache::MEMORY_AND_DISK),
                "uncache_table" => session.cache().unpersist(&subject),
                _ => session.cache().refresh(&subject),
            }
            one()
        }
        "clear_cache" => {
            session.cache().clear_cache();
            one()
        }
        "refresh_by_path" => planner.changed(wanted("path")?).map(|()| one())?,
        "truncate_table" => planner.truncate(&name(arguments)?).map(|()| one())?,
        "show_partitions" | "list_partitions" => {
            one().text("partition", planner.partitions(&name(arguments)?)?)
        }
        "show_functions" => {
            let names = function_names(session, argument("scope").unwrap_or_default());
            one().text("function", names.into_iter().filter(|name| matches(name)))
        }
        "drop_function" => match last(wanted("function")?) {
            name if session.drop_function(&name) || flag("if_exists") => one(),
            name => return Err(firesteel_spark_functions::unresolved(&name)),
        },
        "function_exists" => {
            let name = last(wanted("function")?);
            yes_or_no(is_function(session, &name))
        }
        "get_table_properties" | "show_tblproperties" => {
            table(planner, &name(arguments)?)?;
            one().text("key", []).text("value", [])
        }
        other => return Err(Condition::unsupported(format!("{} of the catalog", other.replace('_', " ")))),
    })
}

/// A name's last part: `` spark_catalog.`my db` `` is `my db`.
fn last(name: &str) -> String {
    let parts = parse_name(name).unwrap_or_default();
    parts.last().cloned().unwrap_or_else(|| name.to_owned())
}

fn name(arguments: &Arguments) -> Result<Vec<String>, Condition> {
    let table = arguments.get("table").ok_or_else(|| crate::convert::invalid("a table's name is missing"))?;
    let mut name = parse_name(table)?;
    if let (1, Some(database)) = (name.len(), arguments.get("database")) {
        name.insert(0, last(database));
    }
    Ok(name)
}

fn table(planner: &Planner<'_>, name: &[String]) -> Result<Arc<Table>, Condition> {
    find(planner.session, name).ok_or_else(|| no_table(name))
}

fn is_view(table: &Table) -> bool {
    matches!(table.rows, Rows::View(_))
}

fn is_temporary(table: &Table) -> bool {
    table.database.as_deref().is_none_or(|database| database == GLOBAL)
}

fn listed(tables: &[Arc<Table>]) -> Answer {
    let kind = |table: &Arc<Table>| {
        let kind = match &table.rows {
            _ if is_temporary(table) => "TEMPORARY",
            Rows::View(_) => "VIEW",
            Rows::Files { is_managed: true, .. } => "MANAGED",
            Rows::Files { is_managed: false, .. } => "EXTERNAL",
        };
        kind.to_owned()
    };
    Answer::default()
        .text("name", tables.iter().map(|table| table.name.clone()))
        .perhaps("catalog", tables.iter().map(|table| (!is_temporary(table)).then(|| CATALOG.to_owned())))
        .names("namespace", tables.iter().map(|table| Some(table.database.iter().cloned().collect())))
        .perhaps("description", tables.iter().map(|table| table.comment.clone()))
        .text("tableType", tables.iter().map(kind))
        .flags("isTemporary", tables.iter().map(|table| is_temporary(table)))
}

/// All are built in, which Spark calls temporary.
/// `scope` is `USER`, `SYSTEM`, or anything else for all.
fn function_names(session: &crate::session::Session, scope: &str) -> Vec<String> {
    let own = firesteel_spark_functions::names().into_iter().filter(|_| !scope.eq_ignore_ascii_case("user"));
    let registered = session.functions().into_iter().filter(|_| !scope.eq_ignore_ascii_case("system"));
    own.map(str::to_owned).chain(registered).collect()
}

fn is_function(session: &crate::session::Session, name: &str) -> bool {
    firesteel_spark_functions::kind(name).is_some() || session.functions().contains(&name.to_lowercase())
}

fn functions(names: Vec<String>) -> Answer {
    let nothing = vec![None; names.len()];
    Answer::default()
        .text("name", names.clone())
        .perhaps("catalog", nothing.clone())
        .names("namespace", vec![None; names.len()])
        .perhaps("description", nothing.clone())
        .perhaps("className", nothing)
        .flags("isTemporary", vec![true; names.len()])
}

fn databases(planner: &Planner<'_>, names: impl IntoIterator<Item = String>) -> Answer {
    let names: Vec<String> = names.into_iter().collect();
    let described = |name: &String| Some(if name == DEFAULT { "default database" } else { "" }.to_owned());
    Answer::default()
        .text("name", names.clone())
        .perhaps("catalog", names.iter().map(|_| Some(CATALOG.to_owned())))
        .perhaps("description", names.iter().map(described))
        .text(
            "locationUri",
            names
                .iter()
                .map(|name| planner.location(name))
                .map(|path| if path.starts_with('/') { format!("file:{path}") } else { path }),
        )
}

/// Also for statements of SQL. A managed table's files go with it.
pub fn drop_table(
    planner: &Planner<'_>,
    name: &[String],
    if_exists: bool,
    only_view: bool,
) -> Result<Answer, Condition> {
    let session = planner.session;
    if let [view] = name
        && session.drop_view(view)
    {
        return Ok(Answer::default());
    }
    let Some(table) = find(session, name) else {
        return if if_exists { Ok(Answer::default()) } else { Err(no_table(name)) };
    };
    if only_view && !is_view(&table) {
        let name = quoted_if_needed(&table.name);
        return Err(Condition::new(
            "EXPECT_VIEW_NOT_TABLE.NO_ALTERNATIVE",
            "42809",
            format!("{name} is a table: DROP TABLE drops it"),
        )
        .with("tableName", name)
        .with("operation", "DROP VIEW"));
    }
    planner.drop_table(&table)?;
    Ok(Answer::default())
}

fn create_table(planner: &Planner<'_>, arguments: &Arguments) -> Result<Answer, Condition> {
    let argument = |name: &str| arguments.get(name).filter(|text| !text.is_empty()).cloned();
    let name = name(arguments)?;
    let options: Options = arguments
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix("option.")?.to_owned(), value.clone())))
        .collect();
    let schema = match argument("schema").map(|json| DataType::from_json(&json)).transpose()? {
        Some(DataType::Struct(fields)) if !fields.is_empty() => Some(fields),
        _ => None,
    };
    let path = argument("path").or_else(|| options.get("path").cloned());
    if let Some(table) = find(planner.session, &name).filter(|table| table.database.is_some()) {
        return Err(exists(&table.name, false));
    }
    planner.add_table(planner.new_table(
        &name,
        schema,
        argument("format"),
        options,
        path,
        argument("comment"),
    )?)?;
    Ok(Answer::default())
}

fn no_catalog(name: &str) -> Condition {
    Condition::new("CATALOG_NOT_FOUND", "42P08", format!("there is no catalog {name}; there is {CATALOG}"))
        .with("catalogName", format!("`{name}`"))
        .with("config", format!("\"spark.sql.catalog.{name}\""))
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
