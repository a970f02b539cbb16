//! What Spark's planner makes of an aggregate or a join of few rows, as far as that decides their order.

use super::keys::sorting_function;
use crate::context::LOCAL_SCAN;
use crate::size::input_bytes;
use arrow::datatypes::DataType;
use datafusion::logical_expr::utils::{find_valid_equijoin_key_pair, split_conjunction};
use datafusion::logical_expr::{Aggregate, Expr, ExprSchemable, Join, JoinType, LogicalPlan, Operator};
use firesteel_operators::JoinHint;
use firesteel_spark_tree::SqlConf;

/// With more shuffle partitions most are empty, and adaptive execution keeps an inner join's sort.
const DENSE_PARTITIONS_MAX: i32 = 50;
/// How the names of calls begin that an aggregate has only for the order of its groups.
pub(super) const FIRST_KEY: &str = "key_of_first_row";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Left,
    Right,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JoinStrategy {
    SortMerge,
    /// Adaptive execution chooses it only once the streamed side may have been shuffled.
    BroadcastHash {
        streamed: Side,
        is_shuffled: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AggregateStrategy {
    Hash,
    ObjectHash,
    Sort,
}

pub(super) fn is_adaptive(conf: &SqlConf) -> bool {
    conf.flag("spark.sql.adaptive.enabled", true)
}

pub(super) fn shuffle_partitions(conf: &SqlConf) -> i32 {
    i32::try_from(conf.number("spark.sql.shuffle.partitions", 200)).unwrap_or(i32::MAX).max(1)
}

/// Whether a hash aggregate can update such a value in place.
pub(crate) fn has_fixed_width(data_type: &DataType) -> bool {
    data_type.is_primitive() || matches!(data_type, DataType::Boolean | DataType::Null)
}

pub(super) fn written_calls(node: &Aggregate) -> impl Iterator<Item = &Expr> {
    node.aggr_expr
        .iter()
        .filter(|call| !matches!(call, Expr::Alias(named) if named.name.starts_with(FIRST_KEY)))
}

pub(super) fn aggregate_strategy(node: &Aggregate) -> AggregateStrategy {
    let mut strategy = AggregateStrategy::Hash;

    for expr in written_calls(node) {
        let is_fixed = expr.get_type(node.input.schema()).is_ok_and(|own| has_fixed_width(&own));
        let Expr::AggregateFunction(call) = expr.clone().unalias() else { continue };

        if matches!(call.func.name(), "array_agg" | "spark_collect_set") {
            return AggregateStrategy::ObjectHash;
        } else if !is_fixed && !call.params.args.iter().all(|argument| is_number(argument, &node.input)) {
            strategy = AggregateStrategy::Sort;
        }
    }
    strategy
}

/// Spark shuffles by the keys and these first, and then by the keys alone.
pub(super) fn distinct_arguments(node: &Aggregate) -> Option<Vec<Expr>> {
    node.aggr_expr.iter().find_map(|expr| match expr.clone().unalias() {
        Expr::AggregateFunction(call) if call.params.distinct && call.params.filter.is_none() => {
            Some(call.params.args)
        }
        _ => None,
    })
}

fn is_number(expr: &Expr, input: &LogicalPlan) -> bool {
    expr.get_type(input.schema()).is_ok_and(|own| own.is_numeric())
}

/// The left and the right sides of the condition's equalities. Spark has other keys for `<=>`.
pub(super) fn join_keys(join: &Join) -> (Vec<Expr>, Vec<Expr>) {
    let pair = |conjunct: &Expr| match conjunct {
        Expr::BinaryExpr(equal) if equal.op == Operator::Eq => {
            find_valid_equijoin_key_pair(&equal.left, &equal.right, join.left.schema(), join.right.schema())
                .ok()?
        }
        _ => None,
    };
    let is_flat = |key: &Expr| key.get_type(join.left.schema()).is_ok_and(|own| !own.is_nested());

    let conjuncts =
        join.filter.iter().flat_map(split_conjunction).filter(|part| !crate::lower::has_subquery(part));
    conjuncts.filter_map(pair).filter(|(left, _)| is_flat(left)).unzip()
}

/// `None` for a join without keys, and for a lateral one.
pub(crate) fn join_strategy(join: &Join, conf: &SqlConf) -> Option<JoinStrategy> {
    use JoinType::{Full, Inner, LeftSemi, Right};

    if join_keys(join).0.is_empty() || matches!(*join.right, LogicalPlan::Subquery(_)) {
        return None;
    }

    // The side that can be streamed, and the one that is then broadcast.
    let streams_left = (Side::Left, &join.left, &join.right);
    let streams_right = (Side::Right, &join.right, &join.left);
    let choices = match join.join_type {
        Full => Vec::new(),
        Inner => vec![streams_left, streams_right],
        Right => vec![streams_right],
        _ => vec![streams_left],
    };

    let broadcasts = !conf.is("spark.sql.autoBroadcastJoinThreshold", "-1");
    let hinted = choices.iter().find(|(.., built)| JoinHint::of(built) == Some(JoinHint::Broadcast));
    let sized = choices.iter().filter(|(.., built)| broadcasts && !reads_local_rows(built));
    if let Some((streamed, ..)) = hinted.or_else(|| sized.min_by_key(|(.., built)| input_bytes(built))) {
        return Some(JoinStrategy::BroadcastHash { streamed: *streamed, is_shuffled: false });
    }

    let keeps_sort =
        matches!(join.join_type, Inner | LeftSemi) && shuffle_partitions(conf) > DENSE_PARTITIONS_MAX;
    let finished_first = choices.iter().rev().min_by_key(|(.., built)| stages(built));
    Some(match finished_first {
        Some((streamed, own, built)) if broadcasts && is_adaptive(conf) && !keeps_sort => {
            // The stages of the left side start first.
            let is_shuffled = stages(own) <= stages(built) + usize::from(*streamed == Side::Left);
            JoinStrategy::BroadcastHash { streamed: *streamed, is_shuffled }
        }
        _ => JoinStrategy::SortMerge,
    })
}

/// Spark makes an RDD of a Python list, and does not know its size.
fn reads_local_rows(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::TableScan(scan) => scan.table_name.table() == LOCAL_SCAN,
        LogicalPlan::Limit(_) => false,
        LogicalPlan::Aggregate(node) if node.group_expr.is_empty() => false,
        _ => plan.inputs().into_iter().any(reads_local_rows),
    }
}

/// The most shuffles that follow each other.
fn stages(plan: &LogicalPlan) -> usize {
    let shuffles = match plan {
        LogicalPlan::Aggregate(_) | LogicalPlan::Distinct(_) | LogicalPlan::Join(_) => true,
        LogicalPlan::Window(node) => sorting_function(node).is_some(),
        _ => false,
    };
    usize::from(shuffles) + plan.inputs().into_iter().map(stages).max().unwrap_or(0)
}

/// Whether rows with equal `keys` share a partition already, so that Spark plans no shuffle.
pub(super) fn is_clustered(plan: &LogicalPlan, keys: &[Expr], conf: &SqlConf) -> bool {
    let covers = |own: &[Expr]| own.iter().all(|key| keys.contains(key));

    match plan {
        LogicalPlan::Projection(node) => {
            let outputs = node.schema.columns().into_iter().map(Expr::Column).zip(&node.expr);
            let below =
                outputs.filter(|(output, _)| keys.contains(output)).map(|(_, expr)| expr.clone().unalias());
            is_clustered(&node.input, &below.collect::<Vec<_>>(), conf)
        }
        LogicalPlan::Aggregate(node) => covers(&node.group_expr) || is_clustered(&node.input, keys, conf),
        LogicalPlan::Window(node) if let Some(function) = sorting_function(node) => {
            covers(&function.params.partition_by)
        }
        LogicalPlan::Join(join) => {
            let (left, right) = join_keys(join);
            join.join_type != JoinType::Full
                && (covers(&left) || covers(&right))
                && join_strategy(join, conf) == Some(JoinStrategy::SortMerge)
        }
        LogicalPlan::Limit(_) => true,
        _ => matches!(plan.inputs()[..], [input] if is_clustered(input, keys, conf)),
    }
}
