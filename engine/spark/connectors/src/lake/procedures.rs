//! `CALL catalog.system.…`: the procedures that keep a table in shape.

use super::write::begin_lake;
use super::{OpenTables, lake_table, with_timestamp};
use crate::output::output;
use crate::row_level::{Compaction, Target, compact, trees};
use firesteel_lake::error::invalid;
use firesteel_lake::{Maintenance, Version};
use firesteel_sources::authorization::Privilege;
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_session::catalog::no_table;
use firesteel_spark_session::constants::text_of;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_sql::parse_name;
use firesteel_spark_tree::{Condition, DataType, Expression, Options};
use serde_json::json;
use std::collections::BTreeMap;
use std::str::FromStr;

/// With their parameters in order. One behind `!` is not supported; one behind `~` tunes Spark, and has no effect.
const PROCEDURES: [(&str, &str); 7] = [
    (
        "expire_snapshots",
        "table older_than retain_last ~max_concurrent_deletes ~stream_results !snapshot_ids !clean_expired_metadata",
    ),
    ("remove_orphan_files", "table older_than !location dry_run ~max_concurrent_deletes"),
    ("rewrite_data_files", "table strategy sort_order options where"),
    ("rollback_to_snapshot", "table snapshot_id"),
    ("rollback_to_timestamp", "table timestamp"),
    ("set_current_snapshot", "table snapshot_id ref"),
    ("compact", "table !partitions !order_strategy !order_by where"),
];

struct Arguments<'p> {
    cx: &'p StatementContext<'p>,
    procedure: &'static str,
    given: BTreeMap<&'static str, Expression>,
}

impl<'p> Arguments<'p> {
    fn bind(cx: &'p StatementContext<'p>, name: &str, arguments: Vec<Expression>) -> Result<Self, Condition> {
        let Some((procedure, parameters)) =
            PROCEDURES.into_iter().find(|(own, _)| own.eq_ignore_ascii_case(name))
        else {
            return Err(Condition::unsupported(format!("the procedure {name}"))
                .instead(&PROCEDURES.map(|(name, _)| name).join(", ")));
        };
        let mut given = BTreeMap::new();
        for (at, argument) in arguments.into_iter().enumerate() {
            let (parameter, value) = match argument {
                Expression::NamedArgument { name, value } => (
                    parameters
                        .split(' ')
                        .find(|own| own.trim_start_matches(['!', '~']).eq_ignore_ascii_case(&name)),
                    *value,
                ),
                value => (parameters.split(' ').nth(at), value),
            };
            let known = || {
                Vec::from_iter(parameters.split(' ').filter(|own| !own.starts_with(['!', '~']))).join(", ")
            };
            let parameter = parameter.ok_or_else(|| {
                invalid(format!("argument {} is no parameter of {procedure}, which has {}", at + 1, known()))
            })?;
            if let Some(refused) = parameter.strip_prefix('!') {
                return Err(Condition::unsupported(format!("the parameter {refused} of {procedure}")));
            }
            if given.insert(parameter, value).is_some() {
                return Err(invalid(format!("{procedure} has got {parameter} twice")));
            }
        }
        Ok(Self { cx, procedure, given })
    }

    /// The argument's value after `convert`; `None` if it is missing or NULL.
    fn converted<T: FromStr>(
        &self,
        name: &str,
        convert: impl Fn(Expression) -> Expression,
    ) -> Result<Option<T>, Condition> {
        let Some(value) = self.given.get(name).cloned() else { return Ok(None) };
        let text = text_of(self.cx.value_of(&convert(value))?, &self.cx.functions)?;
        text.map(|text| {
            text.parse().map_err(|_| invalid(format!("{name} of {} cannot be {text}", self.procedure)))
        })
        .transpose()
    }

    fn get<T: FromStr>(&self, name: &str) -> Result<Option<T>, Condition> {
        self.converted(name, |value| value)
    }

    fn millis(&self, name: &str) -> Result<Option<i64>, Condition> {
        self.converted(name, |value| trees::call("unix_millis", [trees::cast(value, &DataType::Timestamp)]))
    }

    fn required<T>(&self, name: &str, value: Option<T>) -> Result<T, Condition> {
        value.ok_or_else(|| {
            Condition::new(
                "REQUIRED_PARAMETER_NOT_FOUND",
                "4274K",
                format!("{} needs {name}", self.procedure),
            )
        })
    }
}

pub(super) fn call_procedure(
    cx: &StatementContext<'_>,
    catalog: Option<&str>,
    name: &str,
    arguments: Vec<Expression>,
) -> Result<Output, Condition> {
    let catalog = cx.catalog(catalog)?;
    let arguments = Arguments::bind(cx, name, arguments)?;
    let mut name = parse_name(&arguments.required("table", arguments.get::<String>("table")?)?)?;
    let is_whole =
        super::path_in(&name).is_some() || name.len() > 2 && name[0].eq_ignore_ascii_case(catalog.name());
    if !is_whole && (name.len() > 1 || catalog.name() != cx.catalog(None)?.name()) {
        name.insert(0, catalog.name().to_owned());
    }
    let table = cx.find(&name)?.ok_or_else(|| no_table(&name))?;
    let deletes_files = matches!(arguments.procedure, "expire_snapshots" | "remove_orphan_files");
    cx.authorize(&table, if deletes_files { Privilege::Manage } else { Privilege::Modify })?;

    let open = lake_table(cx, &table)?
        .ok_or_else(|| invalid(format!("`{}` is no Iceberg or Paimon table", table.name)))?;
    let task = match arguments.procedure {
        "rewrite_data_files" | "compact" => {
            return rewrite_data_files(
                cx,
                Target::new(&table, begin_lake(cx, open, "OPTIMIZE")?),
                &arguments,
            );
        }
        "expire_snapshots" => {
            let retain_last = arguments.get::<std::num::NonZeroUsize>("retain_last")?.map(Into::into);
            Maintenance::ExpireSnapshots { older_than_ms: arguments.millis("older_than")?, retain_last }
        }
        "remove_orphan_files" => Maintenance::RemoveOrphanFiles {
            older_than_ms: arguments.millis("older_than")?,
            is_dry_run: arguments.get("dry_run")?.unwrap_or(false),
        },
        "rollback_to_timestamp" => {
            // The snapshot has to be older than that time.
            let before = arguments.required("timestamp", arguments.millis("timestamp")?)?.saturating_sub(1);
            Maintenance::SetSnapshot { version: Version::AtMillis(before), is_rollback: true }
        }
        other => {
            let named = arguments.required(
                "one snapshot_id or ref",
                arguments.get("snapshot_id")?.xor(arguments.get("ref")?),
            )?;
            Maintenance::SetSnapshot {
                version: Version::Named(named),
                is_rollback: other == "rollback_to_snapshot",
            }
        }
    };
    maintain(cx, &open, &task)
}

pub(super) fn restore_lake(
    cx: &StatementContext<'_>,
    open: &OpenTable,
    version: &Options,
) -> Result<Output, Condition> {
    cx.check_no_transaction("RESTORE")?;
    let version = with_timestamp(cx, version)?;
    let then = cx.with_files(async |files| open.as_of(&files, &version).await)?.table.snapshot_id();
    let id = then.ok_or_else(|| invalid(format!("{} has no snapshot", open.table.name())))?;
    maintain(
        cx,
        open,
        &Maintenance::SetSnapshot { version: Version::Named(id.to_string()), is_rollback: false },
    )
}

fn maintain(cx: &StatementContext<'_>, open: &OpenTable, task: &Maintenance) -> Result<Output, Condition> {
    let done = cx.wait(open.table.maintain(task))??;
    OpenTables::of(cx).forget(open.table.as_ref());
    cx.changed(open.table.location())?;
    output(done.columns, &done.rows)
}

fn rewrite_data_files(
    cx: &StatementContext<'_>,
    table: Target,
    arguments: &Arguments<'_>,
) -> Result<Output, Condition> {
    let is_paimons = arguments.procedure == "compact";
    let filter = arguments.get::<String>("where")?.map(|sql| cx.parse_sql(&sql)).transpose()?;
    let mut how = Compaction { filter, least_files: if is_paimons { 2 } else { 5 }, ..Compaction::default() };
    match (
        arguments.get::<String>("strategy")?.map(|strategy| strategy.to_lowercase()).as_deref(),
        arguments.get::<String>("sort_order")?,
    ) {
        (None | Some("binpack"), None) => {}
        (None | Some("sort"), Some(order)) => how.order_by = sort_columns(&order)?,
        _ => {
            return Err(Condition::unsupported("this strategy of rewrite_data_files")
                .instead("binpack, or sort with a sort_order"));
        }
    }
    let options = arguments
        .converted::<serde_json::Value>("options", |value| trees::call("to_json", [value]))?
        .unwrap_or_default();
    for (key, value) in options.as_object().into_iter().flatten() {
        let text = value.as_str().map_or(value.to_string(), str::to_owned);
        let number =
            || text.trim().parse::<u64>().map_err(|_| invalid(format!("{key} is a number, not {text}")));
        match key.as_str() {
            "min-input-files" => how.least_files = number()?.max(2) as usize,
            "target-file-size-bytes" => how.target_bytes = Some(number()?),
            "rewrite-all" => {}
            other => cx
                .engine
                .notify(format!("the option {other} of rewrite_data_files is not supported and is ignored")),
        }
    }
    if options["rewrite-all"].as_str().is_some_and(|on| on.eq_ignore_ascii_case("true")) {
        how.least_files = 1;
    }
    let done = compact(cx, table, &how)?;
    if is_paimons {
        return output("result BOOLEAN", &[json!({ "result": true })]);
    }
    let counts = json!({
        "rewritten_data_files_count": done.removed.len(),
        "added_data_files_count": done.added.len(),
        "rewritten_bytes_count": done.removed.iter().map(|file| file.size).sum::<u64>(),
        "failed_data_files_count": 0,
    });
    output(
        "rewritten_data_files_count INT, added_data_files_count INT, rewritten_bytes_count BIGINT, failed_data_files_count INT",
        &[counts],
    )
}

/// `a, b ASC` or `zorder(a, b)`
fn sort_columns(order: &str) -> Result<Vec<Vec<String>>, Condition> {
    let order = order.trim();
    let inside = order
        .get(..7)
        .filter(|start| start.eq_ignore_ascii_case("zorder("))
        .and_then(|_| order[7..].strip_suffix(')'));
    let column = |key: &str| match &key.split_whitespace().collect::<Vec<_>>()[..] {
        [name, rest @ ..]
            if ["", "asc", "nulls first", "asc nulls first"]
                .contains(&rest.join(" ").to_lowercase().as_str()) =>
        {
            parse_name(name)
        }
        _ => Err(Condition::unsupported(format!("the sort order {}", key.trim()))
            .instead("columns in ascending order")),
    };
    inside.unwrap_or(order).split(',').map(column).collect()
}
