//! What steps that observe the order of rows ask for: a total order, the first rows, a number for each row.
//!
//! The order that the user has asked for comes first, and [positions](crate::position) break its ties.

use crate::faults::Result;
use crate::position::{
    self, JoinStrategy, Positioned, Side, State, Tracer, densified, hash_of, index_among, single_key,
};
use crate::rows::{Key, Rows, project};
use crate::scope::{by_id, new_id};
use crate::size::{FEW_BYTES, input_bytes, is_small, only_filters_a_database, only_reads};
use arrow::datatypes::DataType as Arrow;
use datafusion::common::tree_node::TreeNode;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, cast, lit};
use firesteel_operators::{Numbering, PlansItself, ROW_BITS};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::SqlConf;
use std::collections::HashSet;

/// After an exchange, so many rows are a partition. Fewer are numbered from 0 without a gap, as Spark's adaptive execution leaves them.
const PARTITION_ROWS: i64 = 1 << 17;
/// One task numbers the rows that are made of so much input.
const TASK_BYTES: usize = 1 << 30;

impl Rows {
    /// The ids of the output.
    pub(crate) fn visible(&self) -> Vec<String> {
        self.scope.columns.iter().map(|column| column.id.clone()).collect()
    }

    /// The engine decorrelates only subqueries whose steps it knows, and a recursion may have no end to sort.
    pub(crate) fn can_be_traced(&self) -> Result<bool> {
        let is_recursive = self.plan.exists(|node| Ok(matches!(node, LogicalPlan::RecursiveQuery(_))))?;
        Ok(!is_recursive && self.plan.all_out_ref_exprs().is_empty())
    }

    pub(crate) fn takes_any_step(&self) -> bool {
        self.stream.is_none() && self.can_be_traced().unwrap_or(false)
    }

    /// Takes over the plan; returns the keys.
    fn adopt(&mut self, rows: Positioned) -> Vec<Key> {
        self.plan = rows.plan;
        rows.keys
    }

    fn then(&self, ties: Vec<Key>) -> Vec<Key> {
        let mut known = HashSet::new();
        self.order.iter().cloned().chain(ties).filter(|key| known.insert(key.id.clone())).collect()
    }

    /// Keys in which only such rows tie as are equal in the `seen` columns.
    pub(crate) fn total_order(&mut self, seen: &[String], conf: &SqlConf) -> Result<Vec<Key>> {
        if !self.can_be_traced()? {
            return Ok(self.order.clone());
        }
        let rows = Tracer { conf, is_exact: false }.counted(&self.plan, seen)?;
        let ties = self.adopt(rows);
        Ok(self.then(ties))
    }

    /// Makes the remembered order total.
    pub(crate) fn fix_order(&mut self, conf: &SqlConf) -> Result<()> {
        self.is_sorted_within |= self.order.is_empty();
        self.order = self.total_order(&self.visible(), conf)?;
        Ok(())
    }

    /// Whether the query will be one task that gives the rows in their order.
    fn comes_in_order(&self, conf: &SqlConf) -> Result<bool> {
        let is_in_turn = match is_small(&self.plan, conf) {
            true => !self.has_join()? && !self.has_shuffled_groups(conf)?,
            // The pieces of a cache are in no order.
            false => only_reads(&self.plan) && !position::reads_stored_positions(&self.plan)?,
        };
        Ok(self.order.is_empty() && is_in_turn)
    }

    fn has_shuffled_groups(&self, conf: &SqlConf) -> Result<bool> {
        let groups = |node: &LogicalPlan| match node {
            LogicalPlan::Aggregate(node) => Ok(!node.group_expr.is_empty()),
            node => Ok(matches!(node, LogicalPlan::Distinct(_))),
        };
        Ok(position::follows_shuffle(&self.plan, conf) && self.plan.exists(groups)?)
    }

    /// Spark drops duplicates with a hash aggregate if the other columns allow it. Returns its order then.
    pub(crate) fn order_of_hashed_duplicates(
        &mut self,
        keys: &[Expr],
        conf: &SqlConf,
    ) -> Result<Option<Vec<Key>>> {
        let mut others = self.scope.columns.iter().filter(|column| !keys.contains(&by_id(&column.id)));
        let is_hashed = others.all(|column| position::has_fixed_width(&arrow_type(&column.data_type)));
        if !is_hashed
            || !self.order.is_empty()
            || !self.takes_any_step()
            || !position::follows_shuffle(&self.plan, conf)
        {
            return Ok(None);
        }

        let rows = Tracer { conf, is_exact: false }.shuffled(&self.plan, &self.visible(), keys)?;
        Ok(Some(self.adopt(rows)))
    }

    /// Whether the topmost join leaves the order of this side alone.
    pub(crate) fn join_keeps_order_of(&self, streamed: Side, conf: &SqlConf) -> bool {
        let mut plan = &self.plan;
        while let [input] = plan.inputs()[..] {
            plan = input;
        }

        match plan {
            LogicalPlan::Join(join) if position::follows_shuffle(plan, conf) => {
                position::join_strategy(join, conf).is_none_or(|strategy| {
                    strategy == JoinStrategy::BroadcastHash { streamed, is_shuffled: false }
                })
            }
            _ => true,
        }
    }

    pub(crate) fn ends_in_aggregate(&self) -> bool {
        ends_in_aggregate(&self.plan)
    }

    pub(crate) fn has_join(&self) -> Result<bool> {
        Ok(self.plan.exists(|node| Ok(matches!(node, LogicalPlan::Join(_))))?)
    }

    /// The output in its order, for a client.
    pub(crate) fn result(mut self, conf: &SqlConf) -> Result<LogicalPlan> {
        self.fix_order_of_result(conf)?;
        self.sort()?;
        self.output(&[])
    }

    /// The same for other columns. They are computed below the sort: above it, DataFusion would deal the sorted
    /// batches out to several partitions.
    pub(crate) fn result_of(mut self, mut columns: Vec<Expr>, conf: &SqlConf) -> Result<LogicalPlan> {
        self.fix_order_of_result(conf)?;

        let count = columns.len();
        for key in &mut self.order {
            let source = std::mem::replace(&mut key.id, new_id("order"));
            columns.push(by_id(&source).alias(&key.id));
        }
        self.plan = project(self.plan, columns)?;
        self.sort()?;

        let wanted = self.plan.schema().columns().into_iter().take(count);
        project(self.plan, wanted.map(Expr::Column).collect())
    }

    fn fix_order_of_result(&mut self, conf: &SqlConf) -> Result<()> {
        if self.comes_in_order(conf)? { Ok(()) } else { self.fix_order(conf) }
    }

    pub(crate) fn limit(&mut self, skip: usize, fetch: Option<usize>, conf: &SqlConf) -> Result<()> {
        let (seen, tracer) = (self.visible(), Tracer { conf, is_exact: false });
        if seen.is_empty() || !self.can_be_traced()? {
            return self.limit_as_they_come(skip, fetch);
        }
        if !self.order.is_empty() {
            return self.limit_sorted(skip, fetch, conf);
        }
        let is_any_order = if only_filters_a_database(&self.plan) {
            // The database gets the limit, unless a filter here could mix up the rows of its one sorted query.
            only_reads(&self.plan) || tracer.trace(&self.plan, &[])?.partitions != Some(1)
        } else {
            only_reads(&self.plan) && tracer.trace(&self.plan, &[])?.partitions.is_none()
        };
        if is_any_order {
            return self.limit_as_they_come(skip, fetch);
        }
        let rows = tracer.limit(&self.plan, &seen, (skip, fetch))?;
        (self.order, self.is_sorted_within, self.layout) = (self.adopt(rows), false, None);
        Ok(())
    }

    /// The rows of `show()`. It does not wait for all rows of a large join only to choose the same ones each time.
    pub(crate) fn preview(&mut self, count: usize, conf: &SqlConf) -> Result<()> {
        let is_cheap = !self.order.is_empty()
            || is_small(&self.plan, conf)
            || self.ends_in_aggregate()
            || (!self.has_join()?
                && Tracer { conf, is_exact: false }.trace(&self.plan, &[])?.partitions.is_some());
        match is_cheap && !self.comes_in_order(conf)? {
            true => self.limit(0, Some(count), conf),
            false => self.limit_as_they_come(0, Some(count)),
        }
    }

    pub(crate) fn limit_as_they_come(&mut self, skip: usize, fetch: Option<usize>) -> Result<()> {
        self.sort()?;
        if fetch.is_some() {
            self.step(firesteel_operators::without_row_limit)?;
        }
        self.layout = None;
        self.step(|plan| LogicalPlanBuilder::from(plan).limit(skip, fetch)?.build())
    }

    /// Has the rows of a scan come in their order within each stream, where that costs no sort.
    pub(crate) fn keep_scan_order(&mut self, conf: &SqlConf) -> Result<()> {
        let tracer = Tracer { conf, is_exact: false };
        let rows = tracer.trace(&self.plan, &[])?;
        if rows.is_streaming() {
            (self.order, self.is_sorted_within) = (self.adopt(tracer.count(rows, true)?), true);
        }
        Ok(())
    }

    /// A column with the partition that a row has from its source, above `ROW_BITS`; how many there are; and whether each still streams
    /// by in one piece.
    pub(crate) fn source_partition(&mut self, conf: &SqlConf) -> Result<Option<(String, u64, bool)>> {
        if !self.can_be_traced()? {
            return Ok(None);
        }
        let rows = Tracer { conf, is_exact: true }.trace(&self.plan, &[])?;
        let (Some(partitions), is_streaming) = (rows.partitions, rows.is_streaming()) else {
            return Ok(None);
        };
        Ok(Some((self.adopt(rows).swap_remove(0).id, partitions, is_streaming)))
    }

    /// Gives positions to rows that stream by in their order, and whose partitions an INT column names.
    pub(crate) fn count_in_partitions(&mut self, partition: &str, count: u64) -> Result<()> {
        let (first, column) = (new_id("partition"), new_id("position"));
        self.extend(vec![(cast(by_id(partition), Arrow::Int64) << lit(i64::from(ROW_BITS)), first.clone())])?;
        let numbering =
            Numbering { column, partitions: Some((first, count)), is_exact: true, is_sorted: false };
        self.step(|plan| numbering.above(plan))
    }

    /// The column that a cache has to keep so that its rows stay where they were.
    pub(crate) fn position_to_store(&mut self, conf: &SqlConf) -> Result<Option<String>> {
        let rows = Tracer { conf, is_exact: true }.counted(&self.plan, &self.visible())?;
        let (rows, name) = if rows.partitions.is_some() || is_small(&self.plan, conf) {
            let rows = single_key(rows)?;
            let name = position::stored_name(rows.partitions.or(Some(1)), rows.state);
            (rows, name)
        } else {
            // A source that cuts its splits when it runs, such as Kafka, still has an order.
            let rows = Tracer { conf, is_exact: false }.counted(&self.plan, &self.visible())?;
            if rows.partitions.is_none() || rows.keys.len() != 1 {
                return Ok(None);
            }
            (rows, position::stored_name(None, State::Sparse))
        };
        let keys = self.adopt(rows);
        self.extend(vec![(by_id(&keys[0].id), name.clone())])?;
        Ok(Some(name))
    }

    /// Each row's index among those with equal `groups`, from 0, in the total order.
    pub(crate) fn index_among(&mut self, groups: Vec<Expr>, conf: &SqlConf) -> Result<Expr> {
        let keys = self.total_order(&self.visible(), conf)?;
        let (plan, index) = index_among(std::mem::take(&mut self.plan), groups, &keys)?;
        self.plan = plan;
        Ok(index)
    }

    /// The partition above `ROW_BITS` and the index in it, for rows without an order or partitions that the user has asked for.
    pub(crate) fn position(&mut self, conf: &SqlConf) -> Result<Expr> {
        if !self.can_be_traced()? {
            return Ok(by_id(&self.number()?));
        }
        let rows = Tracer { conf, is_exact: true }.counted(&self.plan, &self.visible())?;
        if rows.partitions.is_some() || is_small(&self.plan, conf) {
            return Ok(by_id(&self.adopt(densified(rows)?)[0].id));
        }
        let buckets = (input_bytes(&self.plan).unwrap_or(0) / TASK_BYTES + 1).min(1 << 10) as i64;
        let (keys, mut groups, mut bucket) = (self.adopt(rows), Vec::new(), lit(0i64));
        if buckets > 1 {
            let hash = self.stable_hash(keys.iter().map(|key| key.id.clone()).collect())?;
            let id = new_id("bucket");
            self.extend(vec![((hash & lit(i64::MAX)) % lit(buckets), id.clone())])?;
            (groups, bucket) = (vec![by_id(&id)], by_id(&id));
        }
        let (plan, index) = index_among(std::mem::take(&mut self.plan), groups, &keys)?;
        self.plan = plan;
        let partition = index.clone() / lit(PARTITION_ROWS) * lit(buckets) + bucket;
        Ok((partition << lit(i64::from(ROW_BITS))) + index % lit(PARTITION_ROWS))
    }

    /// Whether random numbers are drawn for the rows as `monotonically_increasing_id()` numbers them.
    pub(crate) fn draws_as_spark(&self) -> bool {
        input_bytes(&self.plan).is_some_and(|bytes| bytes <= FEW_BYTES)
    }

    /// A number that is a row's own in each query, found with as little work as can be. A negative one is a hash.
    pub(crate) fn identity(&mut self, conf: &SqlConf) -> Result<Expr> {
        if !self.can_be_traced()? {
            return Ok(by_id(&self.number()?));
        }
        let rows = Tracer { conf, is_exact: true }.counted(&self.plan, &self.visible())?;
        if rows.partitions.is_some() && (rows.state != State::Sparse || rows.keys.len() == 1) {
            return Ok(by_id(&self.adopt(rows)[0].id));
        }
        // Later keys may be numbers whose values differ from run to run.
        let own = match rows.partitions {
            Some(_) => vec![rows.keys[0].id.clone()],
            None => self.visible(),
        };
        let (keys, hash, copy) = (self.adopt(rows), new_id("hash"), new_id("copy"));
        self.extend(vec![(self.stable_hash(own)?, hash.clone())])?;
        let (plan, index) = index_among(std::mem::take(&mut self.plan), vec![by_id(&hash)], &keys)?;
        self.plan = plan;
        self.extend(vec![(index, copy.clone())])?;
        Ok(hash_of(&self.plan, &[hash, copy])? | lit(i64::MIN))
    }

    /// Leaves out floating-point columns: the last digits of a sum differ from run to run.
    pub(crate) fn stable_hash(&self, mut columns: Vec<String>) -> Result<Expr> {
        columns.retain(|id| by_id(id).get_type(self.plan.schema()).is_ok_and(|own| !own.is_floating()));
        hash_of(&self.plan, &columns)
    }
}

/// Then no row comes before all input has been read.
fn ends_in_aggregate(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Aggregate(_) | LogicalPlan::Distinct(_) | LogicalPlan::Window(_) => true,
        LogicalPlan::Projection(node) => ends_in_aggregate(&node.input),
        LogicalPlan::Filter(node) => ends_in_aggregate(&node.input),
        _ => false,
    }
}
