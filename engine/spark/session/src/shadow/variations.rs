//! Which columns of a plan another run would fill differently: from the clock, by chance, or in another order. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::{Expr, LogicalPlan, Operator};
use firesteel_shadow::Variation;
use std::collections::HashMap;

const MICROS_PER_SECOND: i64 = 1_000_000;
/// Zones differ from UTC by multiples of this, and by less than a day.
const QUARTER_HOUR_MICROS: i64 = 900 * MICROS_PER_SECOND;
/// Their results do not depend on the order of an array's elements.
const ORDER_BLIND: [&str; 7] =
    ["sort_array", "array_sort", "size_of", "array_size", "array_contains", "array_max", "array_min"];

/// Their result is one of their argument's values.
const PICKING: [&str; 6] = ["min", "max", "first_value", "last_value", "first", "last"];

const COMPARISONS: [Operator; 6] =
    [Operator::Lt, Operator::LtEq, Operator::Gt, Operator::GtEq, Operator::Eq, Operator::NotEq];

/// Tells what is known of a column of a scan.
pub type OfScan<'a> = &'a dyn Fn(&LogicalPlan, &str) -> Option<Variation>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    /// The result of `collect_set`, which we are about to sort. Spark does not, so that sort settles nothing.
    UnsortedSet,
    Varies(Variation),
}

impl Origin {
    fn derived(self) -> Self {
        match self {
            Self::Varies(variation) => Self::Varies(variation.derived()),
            Self::UnsortedSet => self,
        }
    }
}

const ELEMENT_ORDER: Origin = Origin::Varies(Variation::ElementOrder);
const RANDOM: Origin = Origin::Varies(Variation::Random);
const CLOCK: Origin = Origin::Varies(Variation::Clock);

/// `now` is the statement's time, in microseconds.
pub fn of_columns(plan: &LogicalPlan, now: i64, of_scan: OfScan<'_>) -> Vec<Option<Variation>> {
    let origins = Lineage { now, of_scan }.of_plan(plan);
    let variation = |(origin, field): (Option<Origin>, &arrow::datatypes::FieldRef)| match origin? {
        Origin::UnsortedSet | ELEMENT_ORDER => match field.data_type() {
            DataType::List(_) | DataType::LargeList(_) => Some(Variation::ElementOrder),
            // Its entries are compared in any order.
            DataType::Map(..) => None,
            _ => Some(Variation::RowOrder),
        },
        Origin::Varies(variation) => Some(variation),
    };
    origins.into_iter().zip(plan.schema().fields()).map(variation).collect()
}

/// A function of chance has a seed by now. One that the client or the resolver has drawn has 63 bits, and people write small ones.
fn is_unseeded(name: &str, arguments: &[Expr]) -> bool {
    let is_drawn = |argument: &Expr| matches!(argument, Expr::Literal(ScalarValue::Int64(Some(seed)), _) if seed.unsigned_abs() >> 40 > 0);
    let is_of_chance = name.strip_suffix("_of").and_then(firesteel_spark_functions::seed_position).is_some();
    name == "any_seed" || is_of_chance && arguments.iter().any(is_drawn)
}

struct Lineage<'a> {
    now: i64,
    of_scan: OfScan<'a>,
}

impl Lineage<'_> {
    fn of_plan(&self, plan: &LogicalPlan) -> Vec<Option<Origin>> {
        let inputs = plan.inputs();
        let below = Vec::from_iter(inputs.iter().map(|input| self.of_plan(input)));
        let fields = plan.schema().fields();

        // The resolver gives each column a name of its own.
        let mut known: HashMap<String, Origin> = HashMap::new();
        for (input, origins) in inputs.iter().zip(&below) {
            let named = input.schema().fields().iter().zip(origins);
            known.extend(named.filter_map(|(field, origin)| Some((field.name().clone(), (*origin)?))));
        }

        let computed = match plan {
            LogicalPlan::TableScan(_) => {
                return fields
                    .iter()
                    .map(|field| (self.of_scan)(plan, field.name()).map(Origin::Varies))
                    .collect();
            }
            LogicalPlan::Union(_) | LogicalPlan::SubqueryAlias(_) => {
                let of_union = |one: Option<Origin>, other| match one == other {
                    true => one,
                    false => one.map(Origin::derived).max(other.map(Origin::derived)),
                };
                let at = |index: usize| {
                    below.iter().filter_map(|origins| origins.get(index).copied()).reduce(of_union)?
                };
                return (0..fields.len()).map(at).collect();
            }
            LogicalPlan::Projection(_) | LogicalPlan::Aggregate(_) | LogicalPlan::Window(_) => {
                plan.expressions()
            }
            _ => Vec::new(),
        };
        let mut own = HashMap::new();
        for expr in &computed {
            own.insert(expr.qualified_name().1, self.of_expr(expr, &known));
        }
        let origin = |name: &String| own.get(name).copied().unwrap_or_else(|| known.get(name).copied());
        fields.iter().map(|field| origin(field.name())).collect()
    }

    fn of_expr(&self, expr: &Expr, known: &HashMap<String, Origin>) -> Option<Origin> {
        match expr {
            Expr::Alias(alias) => return self.of_expr(&alias.expr, known),
            Expr::AggregateFunction(call)
                if PICKING.contains(&call.func.name().trim_start_matches("spark_"))
                    && let [value] = &call.params.args[..]
                    && let Some(origin) = self.of_expr(value, known) =>
            {
                return Some(origin);
            }
            _ => {}
        }

        let mut of_parts = None;
        let _ = expr.apply_children(|part| {
            of_parts = of_parts.max(self.of_expr(part, known).map(Origin::derived));
            Ok(TreeNodeRecursion::Continue)
        });

        match expr {
            Expr::Column(column) => known.get(&column.name).copied(),
            Expr::Literal(value, _) => self.is_now(value).then_some(Origin::Varies(Variation::OnlyClock)),
            Expr::ScalarFunction(call) => match (call.name().trim_start_matches("spark_"), of_parts) {
                (name @ ("rand_of" | "random_of" | "uuid_of"), _)
                    if of_parts == Some(RANDOM) || is_unseeded(name, &call.args) =>
                {
                    Some(Origin::Varies(Variation::OnlyRandom))
                }
                (name, _) if is_unseeded(name, &call.args) => Some(RANDOM),
                // `collect_list` where we keep the order of the rows, which need not be Spark's.
                ("sorted_by_fields", _) => of_parts.max(Some(ELEMENT_ORDER)),
                ("sort_array", Some(Origin::UnsortedSet)) => Some(ELEMENT_ORDER),
                (name, Some(ELEMENT_ORDER)) if ORDER_BLIND.contains(&name) => None,
                _ => of_parts,
            },
            Expr::AggregateFunction(call) if call.params.order_by.is_empty() => {
                let is_list = call.func.aliases().iter().any(|alias| alias == "collect_list");
                let is_set = call.func.name() == "spark_collect_set";
                of_parts.max(is_list.then_some(ELEMENT_ORDER)).max(is_set.then_some(Origin::UnsortedSet))
            }
            // Few values lie between the times of two runs, so what such a condition chooses is compared.
            Expr::BinaryExpr(binary) if COMPARISONS.contains(&binary.op) => {
                of_parts.filter(|origin| *origin != CLOCK)
            }
            Expr::Between(_) => of_parts.filter(|origin| *origin != CLOCK),
            // Elements become rows, which are compared in any order.
            Expr::Unnest(_) => of_parts.filter(|origin| *origin > ELEMENT_ORDER),
            _ => of_parts,
        }
    }

    /// The resolver has put the time in the place of `current_timestamp()`, `localtimestamp()` and `unix_timestamp()`.
    fn is_now(&self, value: &ScalarValue) -> bool {
        match value {
            ScalarValue::TimestampMicrosecond(Some(micros), Some(_)) => *micros == self.now,
            ScalarValue::TimestampMicrosecond(Some(micros), None) => {
                let offset = micros.saturating_sub(self.now);
                offset % QUARTER_HOUR_MICROS == 0 && (offset / QUARTER_HOUR_MICROS).abs() < 96
            }
            ScalarValue::Int64(Some(seconds)) => *seconds == self.now.div_euclid(MICROS_PER_SECOND),
            _ => false,
        }
    }
}
