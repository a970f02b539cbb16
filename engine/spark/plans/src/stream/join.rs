//! A join of two streams: its keys, and for how long each side's rows can still be matched.

use super::checks::{check_input, refused, wrong_mode};
use super::constraints::{across_keys, not_null};
use super::operators::{distinct, event_time, types_of};
use super::state_output::StateOutputMarker;
use super::{StateInput, Stream, StreamContext, delay_ms};
use crate::faults::Result;
use crate::lower::has_subquery;
use crate::resolve::Resolver;
use crate::rows::{Rows, project, renamed};
use crate::scope::{Column, Scope, by_id, new_id};
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{
    BinaryExpr, Expr, ExprSchemable, JoinType, LogicalPlan, LogicalPlanBuilder, Operator, cast, lit,
};
use datafusion::optimizer::simplify_expressions::{ExprSimplifier, SimplifyContext};
use firesteel_operators::PlansItself;
use firesteel_spark_tree::JoinCondition;
use firesteel_state::{Join, JoinSide, OutputMode};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The conjuncts of a join's condition, by what they read.
#[derive(Default)]
struct Conjuncts {
    keys: Vec<[Expr; 2]>,
    of_side: [Vec<Expr>; 2],
    of_both: Vec<Expr>,
}

impl Conjuncts {
    fn of(condition: Option<&Expr>, sides: &[Rows; 2]) -> Result<Self> {
        let is_of = |expr: &Expr, side: usize| {
            let columns = expr.column_refs();
            !columns.is_empty() && columns.iter().all(|column| sides[side].plan.schema().has_column(column))
        };
        let mut conjuncts = Self::default();
        for part in condition.into_iter().flat_map(split_conjunction) {
            match part {
                _ if has_subquery(part) => {
                    return Err(refused(
                        "a subquery in the condition of a join of streams",
                        "filter before the join",
                    ));
                }
                _ if is_of(part, 0) => conjuncts.of_side[0].push(part.clone()),
                _ if is_of(part, 1) => conjuncts.of_side[1].push(part.clone()),
                Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right })
                    if let Some([one, other]) = [[left, right], [right, left]]
                        .into_iter()
                        .find(|[one, other]| is_of(one, 0) && is_of(other, 1)) =>
                {
                    // Both have one type of Spark's, which Arrow may spell in two ways.
                    let data_type = one.get_type(sides[0].plan.schema())?;
                    let is_alike = other.get_type(sides[1].plan.schema())? == data_type;
                    let other = Expr::clone(other);
                    conjuncts
                        .keys
                        .push([Expr::clone(one), if is_alike { other } else { cast(other, data_type) }]);
                }
                _ => conjuncts.of_both.push(part.clone()),
            }
        }
        Ok(conjuncts)
    }
}

impl Resolver<'_> {
    /// The rows that this batch adds to the join. `filter` is `written`, resolved in `both`.
    pub(crate) fn stream_join(
        &mut self,
        query: &dyn StreamContext,
        mut sides: [Rows; 2],
        kind: JoinType,
        (written, filter): (&JoinCondition, Option<Expr>),
        mut both: Scope,
    ) -> Result<Rows> {
        if query.output_mode() != OutputMode::Append {
            return Err(wrong_mode(query.output_mode(), "a join of two streams", "use append"));
        }
        if kind == JoinType::LeftAnti {
            return Err(refused(
                "an anti join of two streams",
                "use a left join, and keep the rows without a match",
            ));
        }
        let Conjuncts { keys, of_side, of_both } = Conjuncts::of(filter.as_ref(), &sides)?;
        if keys.is_empty() {
            return Err(refused("a join of two streams without an equality of their columns", "add one"));
        }
        sides.iter_mut().for_each(|side| (side.scope.dropped, side.scope.file) = (Vec::new(), None));
        both.file = None;
        let columns: [Vec<Arc<Column>>; 2] = sides.each_ref().map(|side| distinct(side.scope.all()));
        let time_of = |side: usize| event_time(columns[side].iter().map(|column| &column.metadata));
        let times = [time_of(0)?, time_of(1)?];
        let is_time = |key: &Expr| {
            columns
                .iter()
                .flatten()
                .any(|column| by_id(&column.id) == *key && delay_ms(&column.metadata).is_some())
        };
        let time_key = keys.iter().position(|pair| pair.iter().any(is_time));
        let reach = match (written, times) {
            (JoinCondition::On(condition), [Some(left), Some(right)]) if time_key.is_none() => {
                self.time_range(condition, &both, [&columns[0][left].id, &columns[1][right].id])
            }
            _ => [None; 2],
        };
        let expiry = [0, 1].map(|side| match time_key {
            Some(key) => Some((key, 0)),
            None => times[side].map(|at| keys.len() + at).zip(reach[side]),
        });
        let waiting: &[usize] = match kind {
            JoinType::Left | JoinType::LeftSemi => &[0],
            JoinType::Right => &[1],
            JoinType::Full => &[0, 1],
            _ => &[],
        };
        if waiting.iter().any(|side| expiry[*side].is_none()) {
            let way_out = "give both a watermark, and join on the event time or on a range of it";
            return Err(refused(
                "an outer or semi join of two streams whose rows can be matched for ever",
                way_out,
            ));
        }

        // Keys that are equal only as numbers or by a collation may differ for a condition.
        let is_plain = |key: &Expr, side: &Rows| {
            key.try_as_col().is_some()
                && key.get_type(side.plan.schema()).is_ok_and(|own| !own.is_floating() && !own.is_nested())
        };
        let plain_keys = Vec::from_iter(
            keys.iter()
                .filter(|pair| is_plain(&pair[0], &sides[0]) && is_plain(&pair[1], &sides[1]))
                .cloned(),
        );
        let implied = [0, 1].map(|side| {
            let across = of_side[1 - side].iter().filter_map(|part| across_keys(part, &plain_keys, side));
            let is_own = |part: &Expr| {
                part.column_refs().iter().all(|column| sides[side].plan.schema().has_column(column))
            };
            Vec::from_iter(of_both.iter().flat_map(not_null).chain(across).filter(is_own))
        });
        let condition = conjunction(of_both);
        let (mut inputs, mut described, mut ids) = (Vec::new(), Vec::new(), Vec::new());
        for (side, own) in of_side.into_iter().enumerate() {
            check_input(query, sides[side].stream)?;
            let mut stored: Vec<String> = columns[side].iter().map(|column| column.id.clone()).collect();
            // Results of Python functions in the condition.
            let read = condition.iter().flat_map(Expr::column_refs);
            let read = read.filter(|column| {
                sides[side].plan.schema().has_column(column) && !stored.contains(&column.name)
            });
            stored.extend(read.map(|column| column.name.clone()).collect::<BTreeSet<_>>());

            let mut plan = sides[side].plan.clone();
            let keeps_unmatched = waiting.contains(&side) && kind != JoinType::LeftSemi;
            let has_keys = keys.iter().map(|pair| pair[side].clone().is_not_null());
            // As in Spark, rows that can give no output do not move the watermark.
            if !keeps_unmatched
                && sides[side].stream.is_some_and(|stream| stream.has_watermark)
                && let Some(can_match) = conjunction(
                    own.iter()
                        .chain(&implied[side])
                        .cloned()
                        .chain(has_keys)
                        .filter(|part| !part.is_volatile()),
                )
            {
                plan = LogicalPlanBuilder::from(plan).filter(can_match)?.build()?;
            }

            let exprs = keys.iter().map(|pair| pair[side].clone().alias(new_id("key")));
            let qualifies = conjunction(own).unwrap_or(lit(true)).alias(new_id("qualifies"));
            let exprs = exprs.chain(stored.iter().map(|id| by_id(id))).chain([qualifies]);
            let input = project(plan, exprs.collect())?;
            let columns = types_of(&input)[keys.len()..][..stored.len()].to_vec();
            described.push(JoinSide {
                columns,
                event_time: times[side].map(|at| keys.len() + at),
                expiry: expiry[side],
            });
            inputs.push(input);
            ids.push(stored);
        }
        let stored = |side: usize| -> Result<LogicalPlan> {
            project(inputs[side].clone(), ids[side].iter().map(|id| by_id(id)).collect())
        };
        let equivalent = LogicalPlanBuilder::from(stored(0)?).join_on(stored(1)?, kind, filter)?.build()?;
        let schema = Arc::new(stored(0)?.schema().join(stored(1)?.schema())?);
        // Some of DataFusion's functions exist only until they are simplified.
        let simplifier =
            ExprSimplifier::new(SimplifyContext::builder().with_schema(Arc::clone(&schema)).build());
        let condition = condition
            .map(|condition| simplifier.simplify(simplifier.coerce(condition, &schema)?))
            .transpose()?;
        let operator = Join {
            kind,
            keys: types_of(&inputs[0])[..keys.len()].to_vec(),
            sides: [described.remove(0), described.remove(0)],
            condition: condition
                .map(|condition| {
                    firesteel_expressions::physical_expr(&query.session_state(), condition, &schema)
                })
                .transpose()?,
        };
        let mut stream = Stream::of_all([sides[0].stream, sides[1].stream]).unwrap_or_default();
        let output = query.stateful(
            &operator,
            inputs.into_iter().map(StateInput::unordered).collect(),
            super::Clock::event_time_if(expiry.iter().any(Option::is_some)),
            stream.lag_micros,
        )?;
        stream.lag_micros = stream.lag_micros.saturating_add(reach.into_iter().flatten().fold(0, i64::max));
        let [left, _] = sides;
        let scope = if kind == JoinType::LeftSemi { left.scope } else { both };
        let mut plan = renamed(output.scan, ids.concat())?;
        if stream.has_watermark {
            plan = StateOutputMarker { equivalent }.above(plan)?;
        }
        Ok(Rows { scope, stream: Some(stream), ..Rows::new(plan, Vec::new()) })
    }
}
