//! A stage in words for people: its name, its operators, and how much its scans have to read.

use crate::progress::summary;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, StatisticsArgs, displayable};
use datafusion_distributed::{DistributedLeafExec, NetworkBoundaryExt, NetworkBroadcastExec};
use firesteel_common::redacted;
use firesteel_runtime::metering::operators::{Kind, Operator, operators};
use firesteel_runtime::plans::scan::split_scan;
use std::sync::Arc;

const DETAILS_CHARS_MAX: usize = 120;
const STEPS_NAMED_MAX: usize = 5;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub key: u64,
    pub name: String,
    pub details: String,
    pub depth: u32,
    pub load: Load,
}

/// What says how many rows a step has before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Load {
    /// 0 where not known.
    Table {
        rows: u64,
        bytes: u64,
    },
    Stage {
        id: u32,
        is_broadcast: bool,
    },
    /// A sort hands on its input's rows after it has taken them all.
    Held,
    /// It keeps pace with its inputs, and hands on far fewer rows as a rule.
    Reducing,
    /// It keeps pace with its inputs.
    Passing,
}

/// The name of a stage, such as "scan lineitem, join orders, aggregate", and its steps from the top.
pub fn outline(stage: &Arc<dyn ExecutionPlan>) -> (String, Vec<Step>) {
    let operators = operators(stage);
    let steps: Vec<Step> = operators.iter().map(step).collect();
    let mut names: Vec<&str> = Vec::new();
    for (operator, step) in operators.iter().zip(&steps).rev() {
        let is_joined =
            |table: &str| steps.iter().any(|other| other.name.strip_prefix("join ") == Some(table));
        let is_minor = matches!(
            operator.kind,
            Kind::Exchange | Kind::Filter | Kind::Compute | Kind::Limit | Kind::Merge
        ) || (!names.is_empty() && step.name.strip_prefix("scan ").is_some_and(is_joined));
        if !is_minor && !names.contains(&step.name.as_str()) {
            names.push(&step.name);
        }
    }
    let name = match names.len() {
        0 if operators.iter().any(|operator| operator.kind == Kind::Exchange) => "collect".to_owned(),
        0 => "compute".to_owned(),
        1..=STEPS_NAMED_MAX => names.join(", "),
        _ => format!("{}, …", names[..STEPS_NAMED_MAX].join(", ")),
    };
    (name, steps)
}

fn step(&Operator { key, kind, depth, node }: &Operator<'_>) -> Step {
    let verb = format!("{kind:?}").to_lowercase();
    let (name, load) = match (kind, node.as_network_boundary()) {
        (_, Some(boundary)) => {
            let id = boundary.input_stage().num() as u32;
            (format!("read stage {id}"), Load::Stage { id, is_broadcast: node.is::<NetworkBroadcastExec>() })
        }
        (Kind::Scan, _) => (format!("scan {}", table_name(node)), table_size(node)),
        (Kind::Join, _) => {
            let joined = node.children().into_iter().find_map(only_table);
            (joined.map_or(verb, |table| format!("join {table}")), Load::Passing)
        }
        (Kind::HotKeys, _) => ("split hot keys".to_owned(), Load::Passing),
        (Kind::Python, _) => (format!("python {}", udf_name(node)), Load::Passing),
        (Kind::Sort, _) if node.fetch().is_none() => (verb, Load::Held),
        (Kind::Sort | Kind::Aggregate | Kind::Limit, _) => (verb, Load::Reducing),
        _ => (verb, Load::Passing),
    };
    Step {
        key,
        name,
        details: summary(&redacted(&without_indexes(&details(kind, node))), DETAILS_CHARS_MAX),
        depth,
        load,
    }
}

fn details(kind: Kind, node: &Arc<dyn ExecutionPlan>) -> String {
    if let Some(filter) = node.downcast_ref::<FilterExec>() {
        return filter.predicate().to_string();
    }
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        let keys: Vec<_> = join.on().iter().map(|(left, right)| format!("{left} = {right}")).collect();
        return format!("{} on {}", join.join_type().to_string().to_lowercase(), keys.join(" and "));
    }
    if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        let keys: Vec<_> = aggregate.group_expr().expr().iter().map(|(_, name)| without_id(name)).collect();
        return if keys.is_empty() { "all rows".to_owned() } else { format!("by {}", keys.join(", ")) };
    }
    match kind {
        Kind::Filter => "by the keys of a join".to_owned(),
        Kind::Sort | Kind::Merge => {
            node.output_ordering().map(|order| format!("by {order}")).unwrap_or_default()
        }
        Kind::Limit => node.fetch().map(|rows| rows.to_string()).unwrap_or_default(),
        Kind::Scan | Kind::Compute => node
            .schema()
            .fields()
            .iter()
            .take(30)
            .map(|field| without_id(field.name()))
            .collect::<Vec<_>>()
            .join(", "),
        _ => String::new(),
    }
}

/// This crate knows the operator only by its text, `PythonExec: score(…)`.
fn udf_name(node: &Arc<dyn ExecutionPlan>) -> String {
    let text = displayable(node.as_ref()).one_line().to_string();
    let call = text.split_once(": ").map_or("", |(_, call)| call);
    summary(call.split('(').next().unwrap_or_default(), DETAILS_CHARS_MAX)
}

/// `price#17@3 > 5` becomes `price > 5`.
fn without_indexes(text: &str) -> String {
    let mut parts = text.split('@');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| match part.trim_start_matches(|c: char| c.is_ascii_digit()) {
        rest if rest.len() == part.len() => text + "@" + part,
        rest => without_id(&text) + rest,
    })
}

/// The resolver ends each column's name with a unique id, as in `price#17`. A computed column may have only that.
fn without_id(text: &str) -> String {
    let is_id = |id: &str| id.trim_end_matches('\'').parse::<u64>().is_ok();
    match text.rsplit_once('#').filter(|(_, id)| is_id(id)) {
        Some((name, _)) if name.ends_with(|c: char| c.is_alphanumeric() || c == '_') => name.to_owned(),
        Some((before, _)) => format!("{before}expression"),
        None => text.to_owned(),
    }
}

/// The table that all rows of an input come from, through whatever stages.
fn only_table(node: &Arc<dyn ExecutionPlan>) -> Option<String> {
    match node.children().as_slice() {
        [] => Some(table_name(
            node.downcast_ref::<DistributedLeafExec>().map_or(node, DistributedLeafExec::original),
        )),
        [input] => only_table(input),
        _ => None,
    }
}

fn table_name(node: &Arc<dyn ExecutionPlan>) -> String {
    match split_scan(node) {
        Some(scan) => scan.table_name(),
        None if node.name() == "RangeExec" => "range".to_owned(),
        None => "values".to_owned(),
    }
}

fn table_size(node: &Arc<dyn ExecutionPlan>) -> Load {
    let statistics = node.statistics_from_inputs(&[], &StatisticsArgs::new()).ok();
    let rows = statistics.and_then(|statistics| statistics.num_rows.get_value().map(|rows| *rows as u64));
    let bytes = split_scan(node).map_or(0, |scan| scan.bytes());
    Load::Table { rows: rows.unwrap_or(0), bytes }
}
