//! Finds columns that put a plan's rows in an order which is a function of the input, and adds them to the plan.
//!
//! Plans carry no position until a step can observe one. Then this walks down to where the rows come from:
//!
//! | below | the order is that of |
//! |---|---|
//! | steps without an exchange, over files, splits or a range | the scan's fixed splits. Rows are counted as they stream by |
//! | a join with a small side, a subquery, a window | the same, counted below that step |
//! | an aggregate | its keys; for small inputs the first row of each group, as one task gives them |
//! | an aggregate or a join of few rows, in local mode | [Spark's shuffle](shuffle) |
//! | anything else | the values that can be seen of a row: rows that tie cannot be told apart |

mod columns;
mod keys;
mod scans;
mod shuffle;
mod spark_plan;

pub(crate) use keys::{count_among, densified, hash_of, index_among, single_key};
pub(crate) use scans::{reads_stored_positions, stored_name};
pub(crate) use shuffle::follows_shuffle;
pub(crate) use spark_plan::{JoinStrategy, Side, has_fixed_width, join_strategy};

use crate::faults::Result;
use crate::lower::has_subquery;
use crate::rows::{Key, Rows, project};
use crate::scope::{by_id, new_id};
use crate::size::{FEW_BYTES, input_bytes, is_small, only_filters_a_database};
use columns::{among, carried, seen_below, with_column, with_inputs};
use datafusion::common::NullEquality;
use datafusion::functions_aggregate::expr_fn::min;
use datafusion::logical_expr::{
    Aggregate, Distinct, Expr, Join, JoinType, LogicalPlan, LogicalPlanBuilder, Union, lit,
};
use firesteel_operators::{Numbering, PlansItself, ROW_BITS, step_of};
use firesteel_spark_tree::SqlConf;
use keys::{as_they_come, by_values, sorted_by};
use std::collections::HashSet;
use std::sync::Arc;

/// A plan with columns that order its rows.
pub(crate) struct Positioned {
    pub plan: LogicalPlan,
    pub keys: Vec<Key>,
    /// How many there are, if the first key has the row's partition above `ROW_BITS`.
    pub partitions: Option<u64>,
    pub state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    /// Each partition streams by in its order, and the key has only its number.
    Uncounted,
    /// The same, and the key counts the rows of each partition.
    Counted,
    /// The key counts the rows of each partition, which may arrive in any order.
    Dense,
    /// The keys give an order and no more.
    Sparse,
}

impl Positioned {
    fn by(plan: LogicalPlan, keys: Vec<Key>) -> Self {
        Self { plan, keys, partitions: None, state: State::Sparse }
    }

    fn at(plan: LogicalPlan, id: String, partitions: u64, state: State) -> Self {
        Self { plan, keys: vec![Key::ascending(id)], partitions: Some(partitions), state }
    }

    pub fn is_streaming(&self) -> bool {
        matches!(self.state, State::Uncounted | State::Counted)
    }

    /// After a step that drops or repeats rows.
    fn thinned(self) -> Self {
        Self { state: if self.is_streaming() { State::Uncounted } else { State::Sparse }, ..self }
    }

    /// Puts `node` above, with this plan as its only input.
    fn under(self, node: &LogicalPlan) -> Result<Self> {
        let Self { plan, mut keys, .. } = self;
        let plan = match node {
            LogicalPlan::Projection(node) => carried(node, plan, &mut keys)?,
            node => with_inputs(node, vec![plan])?,
        };
        Ok(Self { plan, keys, ..self })
    }
}

pub(crate) struct Tracer<'a> {
    pub conf: &'a SqlConf,
    /// Whether the values of positions have to be the same in each query, and not only their order.
    pub is_exact: bool,
}

impl Tracer<'_> {
    /// `seen` are the columns by which an observer can tell rows apart.
    pub fn counted(&self, plan: &LogicalPlan, seen: &[String]) -> Result<Positioned> {
        self.count(self.trace(plan, seen)?, false)
    }

    /// Numbers rows that are still streaming. `is_sorted`: see [`Numbering::is_sorted`].
    pub fn count(&self, rows: Positioned, is_sorted: bool) -> Result<Positioned> {
        let (Some(partitions), true) = (rows.partitions, rows.is_streaming()) else { return Ok(rows) };
        if rows.state == State::Counted && !is_sorted {
            return Ok(rows);
        }
        let (column, by) = (new_id("position"), rows.keys[0].id.clone());
        let numbering = Numbering {
            column: column.clone(),
            partitions: Some((by, partitions)),
            is_exact: self.is_exact,
            is_sorted,
        };
        Ok(Positioned::at(numbering.above(rows.plan)?, column, partitions, State::Counted))
    }

    /// For a step that may move rows between streams.
    fn pinned(&self, plan: &LogicalPlan, seen: &[String]) -> Result<Positioned> {
        let rows = self.counted(plan, seen)?;
        Ok(Positioned { state: if rows.is_streaming() { State::Dense } else { rows.state }, ..rows })
    }

    pub fn trace(&self, plan: &LogicalPlan, seen: &[String]) -> Result<Positioned> {
        let below = |input: &LogicalPlan, is_narrow: bool| match is_narrow {
            true => self.trace(input, &seen_below(plan, seen))?.under(plan),
            false => self.pinned(input, &seen_below(plan, seen))?.under(plan),
        };
        match plan {
            LogicalPlan::TableScan(scan) => self.scan(scan)?.map_or_else(|| self.unknown(plan, seen), Ok),
            LogicalPlan::EmptyRelation(_) => {
                let id = new_id("position");
                Ok(Positioned::at(with_column(plan.clone(), lit(0i64), &id)?, id, 1, State::Dense))
            }
            // Decorrelation reads the outer rows a second time, and finds its way past positions only in a chain of steps.
            LogicalPlan::Projection(_) | LogicalPlan::Filter(_)
                if has_subqueries(plan) && !is_chain(plan) =>
            {
                self.unknown(plan, seen)
            }
            LogicalPlan::Projection(node) => below(&node.input, !has_subqueries(plan)),
            LogicalPlan::Filter(node) => Ok(below(&node.input, !has_subqueries(plan))?.thinned()),
            LogicalPlan::Unnest(node) => {
                let rows = below(&node.input, true)?.thinned();
                // The elements of one row follow each other in one stream.
                if rows.is_streaming() { Ok(rows) } else { as_they_come(rows) }
            }
            LogicalPlan::Sort(node) => {
                let key = |sort| Key::of(sort);
                Ok(Positioned::by(plan.clone(), node.expr.iter().filter_map(key).collect()))
            }
            LogicalPlan::Limit(node) if matches!(*node.input, LogicalPlan::Sort(_)) => {
                below(&node.input, true)
            }
            LogicalPlan::Window(node) => Ok(sorted_by(node, below(&node.input, false)?)),
            LogicalPlan::Union(node) => self.union(node, seen),
            LogicalPlan::Join(node) => {
                self.join(plan, node, seen)?.map_or_else(|| self.unknown(plan, seen), Ok)
            }
            LogicalPlan::Aggregate(node) => self.aggregate(node),
            LogicalPlan::Distinct(Distinct::All(input)) => {
                let keys = input.schema().columns().into_iter().map(Expr::Column).collect();
                self.aggregate(&Aggregate::try_new(Arc::clone(input), keys, Vec::new())?)
            }
            _ => match (Numbering::of(plan), step_of(plan), &plan.inputs()[..]) {
                (Some(Numbering { column, partitions: Some((_, count)), is_exact, .. }), ..)
                    if *is_exact || !self.is_exact =>
                {
                    Ok(Positioned::at(plan.clone(), column.clone(), *count, State::Counted))
                }
                (_, Some(step), [input]) if step.keeps_rows() => below(input, step.is_narrow()),
                _ => self.unknown(plan, seen),
            },
        }
    }

    /// The partitions of each input follow those of the one before.
    fn union(&self, union: &Union, seen: &[String]) -> Result<Positioned> {
        let seen: HashSet<&String> = seen.iter().collect();
        let mut sides = Vec::new();
        for input in &union.inputs {
            let names = union.schema.fields().iter().zip(input.schema().fields());
            let own =
                names.filter(|(field, _)| seen.contains(field.name())).map(|(_, own)| own.name().clone());
            sides.push(self.trace(input, &own.collect::<Vec<_>>())?);
        }
        let is_streaming = sides.iter().all(Positioned::is_streaming);
        let (id, mut partitions, mut inputs) = (new_id("position"), 0, Vec::new());
        let mut state = if is_streaming { State::Uncounted } else { State::Dense };
        for (input, side) in union.inputs.iter().zip(sides) {
            let side = if is_streaming { side } else { single_key(self.count(side, false)?)? };
            state = if side.state == State::Sparse { State::Sparse } else { state };
            let position = by_id(&side.keys[0].id) + lit((partitions << ROW_BITS) as i64);
            let columns = input.schema().columns().into_iter().map(Expr::Column);
            inputs.push(Arc::new(project(side.plan, columns.chain([position.alias(&id)]).collect())?));
            partitions += side.partitions.unwrap_or(1);
        }
        Ok(Positioned::at(
            LogicalPlan::Union(Union::try_new_with_loose_types(inputs)?),
            id,
            partitions,
            state,
        ))
    }

    /// Spark broadcasts a small side, and the other one keeps its partitions and its order.
    fn join(&self, plan: &LogicalPlan, join: &Join, seen: &[String]) -> Result<Option<Positioned>> {
        use JoinType::{Inner, Left, LeftAnti, LeftSemi, Right};
        // INTERSECT ALL and EXCEPT ALL are joins of this kind, which count equal rows by all their columns.
        if join.null_equality == NullEquality::NullEqualsNull {
            return Ok(None);
        }
        if follows_shuffle(plan, self.conf)
            && let Some(strategy) = join_strategy(join, self.conf)
        {
            return self.shuffled_join(join, strategy, seen).map(Some);
        }

        let limit = self.conf.bytes("spark.sql.autoBroadcastJoinThreshold", 10 << 20);
        let [left, right] =
            [&join.left, &join.right].map(|side| input_bytes(side).map_or(u64::MAX, |bytes| bytes as u64));
        let (streamed, other, is_left) = match join.join_type {
            Inner if left <= limit && right > left.max(FEW_BYTES as u64) => (&join.right, &join.left, false),
            Inner | Left | LeftSemi | LeftAnti if right <= limit => (&join.left, &join.right, true),
            Right if left <= limit => (&join.right, &join.left, false),
            _ => return Ok(None),
        };
        if [streamed, other].iter().any(|side| matches!(side.as_ref(), LogicalPlan::Subquery(_))) {
            return Ok(None);
        }
        let mut rows = self.pinned(streamed, &among(streamed, seen))?.thinned();
        if rows.partitions.is_none() && !is_small(streamed, self.conf) {
            return Ok(None);
        }
        let other = match join.join_type {
            LeftSemi | LeftAnti => Positioned::by(other.as_ref().clone(), Vec::new()),
            _ => self.counted(other, &among(other, seen))?,
        };
        rows.keys.extend(other.keys);
        let inputs = if is_left { vec![rows.plan, other.plan] } else { vec![other.plan, rows.plan] };
        Ok(Some(Positioned { plan: with_inputs(plan, inputs)?, ..rows }))
    }

    fn aggregate(&self, node: &Aggregate) -> Result<Positioned> {
        let fields = node.schema.fields();
        let keys: Vec<String> =
            fields[..fields.len() - node.aggr_expr.len()].iter().map(|field| field.name().clone()).collect();
        let has_sets = matches!(node.group_expr[..], [Expr::GroupingSet(_)]);
        // Positions would keep a database from grouping its rows itself.
        if !keys.is_empty()
            && !has_sets
            && !only_filters_a_database(&node.input)
            && is_small(&node.input, self.conf)
        {
            if follows_shuffle(&node.input, self.conf) {
                return self.shuffled_aggregate(node, &keys);
            }

            let rows = self.counted(&node.input, &[])?;
            if let (Some(_), [position]) = (rows.partitions, &rows.keys[..]) {
                let id = new_id("first");
                let calls = node.aggr_expr.iter().cloned().chain([min(by_id(&position.id)).alias(&id)]);
                let plan = Aggregate::try_new(Arc::new(rows.plan), node.group_expr.clone(), calls.collect())?;
                return Ok(Positioned::by(LogicalPlan::Aggregate(plan), vec![Key::ascending(id)]));
            }
        }
        by_values(LogicalPlan::Aggregate(node.clone()), &keys)
    }

    fn unknown(&self, plan: &LogicalPlan, seen: &[String]) -> Result<Positioned> {
        // A function or a data source has given few rows in an order that may mean something.
        match is_small(plan, self.conf) && !matches!(plan, LogicalPlan::Join(_)) {
            true => as_they_come(Positioned::by(plan.clone(), Vec::new())),
            false => by_values(plan.clone(), &among(plan, seen)),
        }
    }

    /// Only the rows from `skip` on, and `fetch` of them. What is computed row by row is computed for these alone.
    pub fn limit(
        &self,
        plan: &LogicalPlan,
        seen: &[String],
        (skip, fetch): (usize, Option<usize>),
    ) -> Result<Positioned> {
        let is_row_by_row = match plan {
            LogicalPlan::Projection(_) => true,
            // It sees the rows that are skipped.
            _ if skip > 0 && firesteel_operators::step_as::<crate::ObservedRows>(plan).is_some() => false,
            _ => Numbering::of(plan).is_none() && step_of(plan).is_some_and(PlansItself::lets_limit_pass),
        };
        if let (true, [input]) = (is_row_by_row, &plan.inputs()[..]) {
            return self.limit(input, &seen_below(plan, seen), (skip, fetch))?.under(plan);
        }
        let Positioned { plan, keys, .. } = self.count(self.trace(plan, seen)?, true)?;
        let mut rows = Rows { order: keys, ..Rows::new(plan, Vec::new()) };
        rows.sort()?;
        Ok(Positioned::by(LogicalPlanBuilder::from(rows.plan).limit(skip, fetch)?.build()?, rows.order))
    }
}

/// Whether a column's id is that of a position.
pub(crate) fn is_position(id: &str) -> bool {
    id.starts_with("position#")
}

fn has_subqueries(node: &LogicalPlan) -> bool {
    match node {
        LogicalPlan::Projection(node) => node.expr.iter().any(has_subquery),
        LogicalPlan::Filter(node) => has_subquery(&node.predicate),
        _ => false,
    }
}

/// Whether it is one scan with projections and filters.
fn is_chain(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Projection(node) => is_chain(&node.input),
        LogicalPlan::Filter(node) => is_chain(&node.input),
        plan => matches!(plan, LogicalPlan::TableScan(_)),
    }
}
