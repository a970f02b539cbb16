//! A relation that has been resolved: a plan, the names in it, and how its rows are meant to lie.
//!
//! DataFusion keeps no order and no partitions that nothing asks for, and a DataFrame keeps both through its later steps. So they are
//! noted here, and planned where they show: in a result, a limit, a list, a file.

use crate::faults::Result;
use crate::scope::{Column, Scope, by_id, new_id};
use crate::wide::IndexedSchema;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, TableReference};
use datafusion::logical_expr::expr::Sort;
use datafusion::logical_expr::{Expr, ExprSchemable, Filter, LogicalPlan, Projection, logical_plan};
use firesteel_operators::{Numbering, PlansItself};
use firesteel_spark_functions::spark_type;
use firesteel_spark_tree::{Condition, Field, SqlConf};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct Rows {
    /// Has all columns that the other fields name, and perhaps more.
    pub(crate) plan: LogicalPlan,
    pub(crate) scope: Scope,
    pub(crate) order: Vec<Key>,
    /// Whether the order holds within partitions only.
    pub(crate) is_sorted_within: bool,
    pub(crate) layout: Option<Layout>,
    /// Whether Spark has all rows in one partition, although no layout says so any more.
    pub(crate) is_one_partition: bool,
    /// How large the expression of a computed column is once the optimizer has merged projections.
    pub(crate) computed: HashMap<String, crate::depth::InlinedSize>,
    pub(crate) stream: Option<crate::Stream>,
    /// After `distinct()`: its input, which has the columns that were dropped before it.
    pub(crate) before_distinct: Option<Arc<Rows>>,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Key {
    pub id: String,
    pub descending: bool,
    pub nulls_first: bool,
}

impl Key {
    pub fn ascending(id: String) -> Self {
        Self { id, descending: false, nulls_first: true }
    }

    /// `None` unless it sorts by a column.
    pub fn of(sort: &Sort) -> Option<Self> {
        let id = sort.expr.try_as_col()?.name.clone();
        Some(Self { id, descending: !sort.asc, nulls_first: sort.nulls_first })
    }

    pub fn sort(&self) -> Sort {
        Sort::new(by_id(&self.id), !self.descending, self.nulls_first)
    }
}

/// The partitions that the user has asked for. They need not be those of the plan.
#[derive(Debug, Clone)]
pub(crate) struct Layout {
    /// Without one, the engine chooses.
    pub count: Option<u32>,
    pub by: Dealing,
    /// What alone decides a row's partition. Empty if unknown.
    pub keys: Vec<PartitionKey>,
}

/// An expression of a `repartition`, and the columns that have since been computed by it.
#[derive(Debug, Clone)]
pub(crate) struct PartitionKey {
    equivalents: Vec<Expr>,
}

impl PartitionKey {
    pub fn new(expr: Expr) -> Self {
        Self { equivalents: vec![expr] }
    }

    fn is_among(&self, exprs: &[Expr]) -> bool {
        self.equivalents.iter().any(|expr| exprs.contains(expr))
    }

    fn note_alias(&mut self, expr: &Expr, id: &str) {
        if self.equivalents.contains(expr) && !expr.is_volatile() {
            self.equivalents.push(by_id(id));
        }
    }

    fn rename_columns(&mut self, new_ids: &HashMap<String, String>) -> Result<()> {
        for expr in &mut self.equivalents {
            let renamed = std::mem::take(expr).transform_up(|part| {
                let new_id = part.try_as_col().and_then(|column| new_ids.get(&column.name));
                Ok(Transformed::yes(new_id.map_or(part, |id| by_id(id))))
            })?;
            *expr = renamed.data;
        }
        Ok(())
    }
}

impl Layout {
    pub fn new(count: Option<u32>, by: Dealing) -> Self {
        Self { count, by, keys: Vec::new() }
    }

    /// Which of the visible columns the keys are, if all are some.
    pub fn key_places(&self, scope: &Scope) -> Option<Vec<usize>> {
        let place =
            |key: &PartitionKey| scope.columns.iter().position(|column| key.is_among(&[by_id(&column.id)]));
        self.keys.iter().map(place).collect::<Option<Vec<_>>>().filter(|places| !places.is_empty())
    }

    /// Whether rows that are equal in these columns share a partition, so that Spark needs no shuffle.
    pub fn is_clustered_by(&self, columns: &[Expr]) -> bool {
        !self.keys.is_empty() && self.keys.iter().all(|key| key.is_among(columns))
    }
}

#[derive(Debug, Clone)]
pub(crate) enum Dealing {
    /// An INT column, modulo the count.
    Column(String),
    RoundRobin,
    /// The plan's partitions, merged.
    Merged,
}

impl Rows {
    pub(crate) fn new(plan: LogicalPlan, columns: Vec<Arc<Column>>) -> Self {
        let scope = Scope { columns, ..Scope::default() };
        Self {
            plan,
            scope,
            order: Vec::new(),
            is_sorted_within: false,
            is_one_partition: false,
            layout: None,
            computed: HashMap::new(),
            stream: None,
            before_distinct: None,
        }
    }

    /// A plan whose fields are those of `schema`, in its order. One more behind them describes the file that a row is from.
    pub fn of(plan: LogicalPlan, schema: &[Field]) -> std::result::Result<Self, Condition> {
        let column = |field: &Field| {
            Arc::new(Column::new(Field {
                data_type: field.data_type.clone().without_lengths(),
                ..field.clone()
            }))
        };
        let file =
            plan.schema().fields().get(schema.len()).map(|file| spark_type(file.data_type())).transpose()?;
        let file = file.map(|data_type| column(&Field::new("_metadata", data_type, false)));
        let columns: Vec<_> = schema.iter().map(column).collect();
        let plan = renamed(plan, columns.iter().chain(&file).map(|column| column.id.clone()))?;
        let mut rows = Self::new(plan, columns);
        rows.scope.file = file;
        Ok(rows)
    }

    pub fn fields(&self) -> Vec<Field> {
        self.scope.fields()
    }

    /// The same rows under new ids, so that a view can be joined with itself.
    pub(crate) fn anew(mut self) -> Result<Self> {
        (self.scope.frames, self.scope.computed) = Default::default();
        self.before_distinct = None;
        let (mut exprs, mut computed) = (Vec::new(), HashMap::new());
        let mut renew = |id: &mut String| {
            let new = new_id(id);
            exprs.push(by_id(id).alias(&new));
            computed.extend(self.computed.get(id).map(|size| (new.clone(), *size)));
            *id = new;
        };
        let mut new_ids = HashMap::new();
        self.scope.change(|column| {
            let old = column.id.clone();
            renew(&mut column.id);
            new_ids.insert(old, column.id.clone());
        });
        self.layout
            .iter_mut()
            .flat_map(|layout| &mut layout.keys)
            .try_for_each(|key| key.rename_columns(&new_ids))?;
        self.order.iter_mut().for_each(|key| renew(&mut key.id));
        if let Some(Layout { by: Dealing::Column(id), .. }) = &mut self.layout {
            renew(id);
        }
        Ok(Self { plan: project(self.plan, exprs)?, computed, ..self })
    }

    /// The same rows, read from where `keep` has put them. It gets their plan, and gives one with the same types in the same order.
    pub fn cached(
        mut self,
        conf: &SqlConf,
        keep: impl FnOnce(LogicalPlan) -> std::result::Result<LogicalPlan, Condition>,
    ) -> std::result::Result<Self, Condition> {
        self.scope.file = None;
        self.without_dropped().stored(conf, keep)
    }

    /// As [`Self::cached`], but without the rows' places. Counting those can keep filters out of a scan.
    pub fn cached_unordered(
        mut self,
        keep: impl FnOnce(LogicalPlan) -> std::result::Result<LogicalPlan, Condition>,
    ) -> std::result::Result<Self, Condition> {
        self.shuffled();
        self.scope.file = None;
        self.without_dropped().stored_with(None, keep)
    }

    /// Whether they name a column of a query around them. A lateral join in them names one of their own.
    pub fn is_correlated(&self) -> bool {
        let mut references = HashSet::new();
        let mut own = HashSet::new();
        let _never_fails = self.plan.apply_with_subqueries(|node| {
            own.extend(node.schema().fields().iter().map(|field| field.name().clone()));
            node.apply_expressions(|expr| {
                expr.apply(|part| {
                    if let Expr::OuterReferenceColumn(_, column) = part {
                        references.insert(column.name.clone());
                    }
                    Ok(TreeNodeRecursion::Continue)
                })
            })
        });

        !references.is_subset(&own)
    }

    /// As after a checkpoint in Spark. In a loop of joins and checkpoints, the hidden keys would double each time.
    pub fn without_hidden_keys(mut self) -> Self {
        self.scope.keys.clear();
        self
    }

    pub fn without_dropped(mut self) -> Self {
        self.scope.dropped.clear();
        self
    }

    /// As [`Self::cached`], but dropped columns and `_metadata` are stored too.
    pub fn stored(
        mut self,
        conf: &SqlConf,
        keep: impl FnOnce(LogicalPlan) -> std::result::Result<LogicalPlan, Condition>,
    ) -> std::result::Result<Self, Condition> {
        let position = self.position_to_store(conf)?;
        self.stored_with(position, keep)
    }

    fn stored_with(
        mut self,
        position: Option<String>,
        keep: impl FnOnce(LogicalPlan) -> std::result::Result<LogicalPlan, Condition>,
    ) -> std::result::Result<Self, Condition> {
        self.computed.clear();
        self.before_distinct = None;
        let mut ids = self.needed();
        ids.extend(position);
        let kept = keep(project(std::mem::take(&mut self.plan), ids.iter().map(|id| by_id(id)).collect())?)?;
        ids.truncate(self.needed().len());
        Ok(Self { plan: renamed(kept, ids)?, ..self })
    }

    /// So many of the first stored columns are the user's. Those behind them tell the rows' places, which depend on the executors.
    pub fn visible_stored_columns(&self) -> usize {
        self.scope.columns.iter().map(|column| &column.id).collect::<HashSet<_>>().len()
    }

    /// The ids that later steps may ask for, each once.
    fn needed(&self) -> Vec<String> {
        let dealt = self.layout.iter().filter_map(|layout| match &layout.by {
            Dealing::Column(id) => Some(id),
            Dealing::RoundRobin | Dealing::Merged => None,
        });
        let ids = self.scope.all().map(|column| &column.id).chain(self.order.iter().map(|key| &key.id));
        let mut seen = HashSet::new();
        ids.chain(dealt).filter(|id| seen.insert(*id)).cloned().collect()
    }

    pub(crate) fn step(
        &mut self,
        step: impl FnOnce(LogicalPlan) -> datafusion::error::Result<LogicalPlan>,
    ) -> Result<()> {
        self.plan = step(std::mem::take(&mut self.plan))?;
        Ok(())
    }

    /// Adds columns to the plan. Their expressions need no operator of their own.
    pub(crate) fn extend(&mut self, added: Vec<(Expr, String)>) -> Result<()> {
        if added.is_empty() {
            return Ok(());
        }
        let schema = Arc::clone(self.plan.schema());
        let reads_only = |input: &LogicalPlan| {
            let columns = IndexedSchema::new(input.schema(), added.len());
            let is_there = |expr: &Expr| expr.column_refs().iter().all(|column| columns.has_column(column));
            added.iter().all(|(expr, _)| is_there(expr) && !crate::lower::has_subquery(expr))
        };
        // One projection serves any number of `withColumn`s that do not read each other.
        let (mut exprs, input) = match std::mem::take(&mut self.plan) {
            LogicalPlan::Projection(last) if reads_only(&last.input) => (last.expr, last.input),
            plan => (schema.columns().into_iter().map(Expr::Column).collect(), Arc::new(plan)),
        };
        let mut fields: Vec<_> =
            schema.iter().map(|(table, field)| (table.cloned(), Arc::clone(field))).collect();
        let columns = IndexedSchema::new(input.schema(), added.len());
        for (expr, id) in added {
            for key in self.layout.iter_mut().flat_map(|layout| &mut layout.keys) {
                key.note_alias(&expr, &id);
            }

            let size = self.inlined_size(&expr);
            let expr = firesteel_expressions::folded_early(expr, input.schema())?.alias(&id);
            fields.push(expr.to_field(&columns)?);
            exprs.push(expr);
            self.computed.extend((size.levels > 0).then_some((id, size)));
        }
        self.plan = projection(exprs, input, fields)?;
        Ok(())
    }

    /// Leaves out of the last projection what nothing can ask for any more.
    pub(crate) fn prune(&mut self) -> Result<()> {
        let needed: HashSet<String> = self.needed().into_iter().collect();
        let LogicalPlan::Projection(last) = &self.plan else { return Ok(()) };
        if last.expr.len() > needed.len() {
            let fields = last.schema.iter().map(|(table, field)| (table.cloned(), Arc::clone(field)));
            let kept =
                last.expr.iter().cloned().zip(fields).filter(|(_, (_, field))| needed.contains(field.name()));
            let (exprs, fields) = kept.unzip();
            self.plan = projection(exprs, Arc::clone(&last.input), fields)?;
        }
        Ok(())
    }

    pub(crate) fn keep_where(&mut self, condition: Expr) -> Result<()> {
        let condition = firesteel_expressions::folded_early(condition, self.plan.schema())?;
        self.step(|plan| Filter::try_new(condition, Arc::new(plan)).map(LogicalPlan::Filter))
    }

    /// Numbers the rows as the physical plan gives them, which may differ from run to run; returns the column's id.
    pub(crate) fn number(&mut self) -> Result<String> {
        let id = new_id("row");
        self.step(|plan| {
            Numbering { column: id.clone(), is_exact: true, ..Numbering::default() }.above(plan)
        })?;
        Ok(id)
    }

    pub(crate) fn sorts(&self) -> Vec<Sort> {
        self.order.iter().map(Key::sort).collect()
    }

    /// Plans the order, for the step that comes next.
    pub(crate) fn sort(&mut self) -> Result<()> {
        let expr = self.sorts();
        if expr.is_empty() {
            return Ok(());
        }
        self.step(|plan| {
            Ok(LogicalPlan::Sort(logical_plan::Sort { expr, input: Arc::new(plan), fetch: None }))
        })
    }

    /// Notes the order. Who observes it breaks its ties.
    pub(crate) fn order_by(&mut self, mut keys: Vec<Key>) {
        let mut known = HashSet::new();
        keys.retain(|key| known.insert(key.id.clone()));
        if !keys.is_empty() {
            let is_one_partition = self.has_one_partition();
            self.shuffled();
            self.order = keys;
            self.is_one_partition = is_one_partition;
        }
    }

    /// Spark sorts and groups a single partition without a shuffle.
    pub(crate) fn has_one_partition(&self) -> bool {
        self.is_one_partition || self.layout.as_ref().is_some_and(|layout| layout.count == Some(1))
    }

    /// After a step that has moved rows between partitions.
    pub(crate) fn shuffled(&mut self) {
        (self.order, self.is_sorted_within, self.layout) = (Vec::new(), false, None);
        self.is_one_partition = false;
    }

    /// The output and then `more`, in any order of rows.
    pub(crate) fn output(self, more: &[String]) -> Result<LogicalPlan> {
        let mut seen = HashSet::new();
        let ids = self.scope.columns.iter().map(|column| &column.id).chain(more);
        let exprs = ids.map(|id| if seen.insert(id) { by_id(id) } else { by_id(id).alias(new_id(id)) });
        project(self.plan, exprs.collect())
    }
}

pub(crate) fn project(plan: LogicalPlan, exprs: Vec<Expr>) -> Result<LogicalPlan> {
    crate::wide::projection(plan, exprs)
}

/// Gives a plan's columns these ids, by their places.
pub(crate) fn renamed(plan: LogicalPlan, ids: impl IntoIterator<Item = String>) -> Result<LogicalPlan> {
    let exprs =
        plan.schema().columns().into_iter().zip(ids).map(|(column, id)| Expr::Column(column).alias(id));
    project(plan, exprs.collect())
}

/// DataFusion would look each column up among all others for the schema.
pub(crate) fn projection(
    exprs: Vec<Expr>,
    input: Arc<LogicalPlan>,
    fields: Vec<(Option<TableReference>, arrow::datatypes::FieldRef)>,
) -> Result<LogicalPlan> {
    let schema = DFSchema::new_with_metadata(fields, input.schema().metadata().clone())?;
    Ok(LogicalPlan::Projection(Projection::try_new_with_schema(exprs, input, Arc::new(schema))?))
}
