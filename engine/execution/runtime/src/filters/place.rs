//! Where run-time filters are made and applied in a distributed plan.
//!
//! A filter pays where it keeps rows off the network: its scan must be in another stage than its join, and the join's build side
//! must be smaller than what it was made from.
//!
//! Where all stages run at once, a join's own tasks collect the keys of its build side. In a query that runs stage by stage that
//! is too late: there the tasks of the stage that the build side reads collect them, before the join drops any, and the scan's
//! stage starts when that stage has ended.

use crate::filters::collect::Collected;
use crate::filters::rows::RowFilter;
use crate::filters::{CollectKeysExec, FilterRowsExec, SelectiveScanExec};
use crate::repeatable::is_repeatable_throughout;
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::logical_expr::JoinType;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{Column, DynamicFilterPhysicalExpr};
use datafusion::physical_expr::utils::split_conjunction;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{
    ChildrenPropertiesMode, ExecutionPlan, Partitioning, ReplaceChildrenOptions,
};
use datafusion_distributed::{BroadcastExec, DistributedLeafExec, NetworkBoundaryExt};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How the stages of a plan run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Run {
    /// All at once.
    Together,
    /// Each when those that it reads have ended.
    ByStage,
}

/// A plan with its filters.
pub struct Placed {
    pub plan: Arc<dyn ExecutionPlan>,
    pub filters: Vec<PlacedFilter>,
}

/// A filter and the stages that have to do with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacedFilter {
    pub filter: u64,
    pub made_in: usize,
    pub used_in: BTreeSet<usize>,
}

/// Adds filters to a plan; `scope` names this attempt at the query. `in_scans`: whether selective scans get them.
pub fn place(plan: Arc<dyn ExecutionPlan>, scope: &str, run: Run, in_scans: bool) -> Result<Placed> {
    let mut survey = Survey { run, makers: BTreeMap::new(), users: Vec::new() };
    survey.visit(&plan, 0, true)?;
    let filters = survey.wanted();
    if filters.is_empty() {
        return Ok(Placed { plan, filters });
    }
    let wanted: BTreeSet<u64> = filters.iter().map(|filter| filter.filter).collect();
    let placing = Placing { scope, run, in_scans, makers: &survey.makers, wanted: &wanted };
    let (plan, waiting) = placing.rewrite(plan, 0)?;
    Ok(Placed { plan: placing.settle(plan, waiting)?, filters })
}

/// Who can make a filter.
struct Maker {
    /// The join's.
    stage: usize,
    /// Where the keys are collected: in the same stage, or in one that it reads.
    made_in: usize,
    columns: Vec<usize>,
    types: Vec<DataType>,
    has_all_keys: bool,
}

/// What there is in a plan, by the numbers of the planner's dynamic filters.
struct Survey {
    run: Run,
    makers: BTreeMap<u64, Maker>,
    /// The stage and key types of each scan that may use a filter.
    users: Vec<(u64, usize, Vec<DataType>)>,
}

impl Survey {
    /// `every_task`: whether all tasks of the stage run this operator.
    fn visit(&mut self, node: &Arc<dyn ExecutionPlan>, stage: usize, every_task: bool) -> Result<()> {
        if let Some(join) = node.downcast_ref::<HashJoinExec>() {
            // The build side may be thinned by filters of its own joins.
            self.visit(join.left(), stage, every_task)?;
            for filter in join.dynamic_expressions_produced() {
                if let Some(id) = filter.expression_id()
                    && let Some(maker) = self.maker(join, stage, every_task)?
                {
                    self.makers.insert(id, maker);
                }
            }
            return self.visit(join.right(), stage, every_task);
        }
        for (id, columns) in scan_filters(node) {
            let types = types(&node.schema(), &columns);
            self.users.push((id, stage, types));
        }
        let (stage, every_task) = match stage_below(node) {
            Some(below) => (below, true),
            // Each of its inputs runs in some of the tasks.
            None => (
                stage,
                every_task && !matches!(node.name(), "DistributedUnionExec" | "ChildrenIsolatorUnionExec"),
            ),
        };
        for child in node.children() {
            self.visit(child, stage, every_task)?;
        }
        Ok(())
    }

    /// Who collects the keys of the join's build side, if anybody can and should.
    fn maker(&self, join: &HashJoinExec, stage: usize, every_task: bool) -> Result<Option<Maker>> {
        let Some((columns, types)) = build_keys(join) else { return Ok(None) };
        if self.run == Run::Together {
            let has_all_keys = *join.partition_mode() == PartitionMode::CollectLeft;
            let pays = every_task && self.is_selective(join.left(), stage);
            return Ok(pays.then_some(Maker { stage, made_in: stage, columns, types, has_all_keys }));
        }
        let Some((input, columns)) = source(join.left(), columns) else { return Ok(None) };
        let Some(made_in) = stage_below(input) else { return Ok(None) };
        // The build side may be made again when it gets lost; the filter is not.
        let pays = self.is_selective(input, stage) && is_repeatable_throughout(input)?;
        Ok(pays.then_some(Maker { stage, made_in, columns, types, has_all_keys: false }))
    }

    /// Whether fewer rows come out of an operator of this stage than its tables have. The filters of joins above and within it are known by now.
    fn is_selective(&self, node: &Arc<dyn ExecutionPlan>, stage: usize) -> bool {
        let is_used = |(id, columns): (u64, Vec<usize>)| {
            self.makers.get(&id).is_some_and(|maker| maker.suits(stage, &types(&node.schema(), &columns)))
        };
        let below = stage_below(node).unwrap_or(stage);
        drops_rows(node)
            || scan_filters(node).into_iter().any(is_used)
            || node.children().into_iter().any(|child| self.is_selective(child, below))
    }

    fn wanted(&self) -> Vec<PlacedFilter> {
        let mut wanted: BTreeMap<u64, PlacedFilter> = BTreeMap::new();
        for (id, stage, types) in &self.users {
            if let Some(maker) = self.makers.get(id).filter(|maker| maker.suits(*stage, types)) {
                let first = || PlacedFilter { filter: *id, made_in: maker.made_in, used_in: BTreeSet::new() };
                wanted.entry(*id).or_insert_with(first).used_in.insert(*stage);
            }
        }
        wanted.into_values().collect()
    }
}

impl Maker {
    /// Whether a scan of this stage, with keys of these types, can and should use the filter.
    fn suits(&self, stage: usize, types: &[DataType]) -> bool {
        self.stage != stage && self.made_in != stage && self.types == types
    }
}

struct Placing<'a> {
    scope: &'a str,
    run: Run,
    in_scans: bool,
    makers: &'a BTreeMap<u64, Maker>,
    wanted: &'a BTreeSet<u64>,
}

impl Placing<'_> {
    /// The operator with what belongs below it, and filters that may as well be applied above it.
    fn rewrite(
        &self,
        node: Arc<dyn ExecutionPlan>,
        stage: usize,
    ) -> Result<(Arc<dyn ExecutionPlan>, Vec<RowFilter>)> {
        if node.children().is_empty() {
            let schema = node.schema();
            let here = |(id, columns): (u64, Vec<usize>)| {
                let maker = self.makers.get(&id).filter(|_| self.wanted.contains(&id))?;
                maker.suits(stage, &types(&schema, &columns)).then_some(RowFilter { filter: id, columns })
            };
            let filters = scan_filters(&node).into_iter().filter_map(here).collect();
            return Ok((node, filters));
        }
        if let (true, [scan]) = (self.in_scans && node.is::<SelectiveScanExec>(), &node.children()[..]) {
            // They are asked again above: the scan leaves some files to the library.
            let (scan, filters) = self.rewrite(Arc::clone(scan), stage)?;
            return Ok((
                Arc::new(SelectiveScanExec::new(scan, self.scope.to_owned(), filters.clone())),
                filters,
            ));
        }
        let input = stage_below(&node);
        let below = input.unwrap_or(stage);
        let collected = match self.run {
            Run::Together => self.wanted_from(&node).into_iter().collect(),
            Run::ByStage => input.map_or_else(Vec::new, |stage| self.made_in(stage)),
        };
        let mut children = Vec::new();
        let mut passed_on = Vec::new();
        for (position, child) in node.children().into_iter().cloned().enumerate() {
            let (mut child, waiting) = self.rewrite(child, below)?;
            // The higher, the fewer rows there are to look at; none may wait above its own join, which is in another stage anyway.
            match above(&node, position, &waiting) {
                Some(above) => passed_on.extend(above),
                None => child = self.settle(child, waiting)?,
            }
            if position == 0 {
                for what in &collected {
                    child = match self.run {
                        Run::Together => Arc::new(CollectKeysExec::try_new(child, what.clone())?),
                        Run::ByStage => below_head(child, what)?,
                    };
                }
            }
            children.push(child);
        }
        // What does not change stays as it is: not every operator survives being made anew.
        if node.children().into_iter().zip(&children).all(|(old, new)| Arc::ptr_eq(old, new)) {
            return Ok((node, passed_on));
        }
        let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute);
        Ok((node.replace_children(children, options)?, passed_on))
    }

    /// What the build side of a join is to collect.
    fn wanted_from(&self, node: &Arc<dyn ExecutionPlan>) -> Option<Collected> {
        let join = node.downcast_ref::<HashJoinExec>()?;
        let made =
            join.dynamic_expressions_produced().into_iter().filter_map(|filter| filter.expression_id());
        let filter = made.into_iter().find(|id| self.wanted.contains(id))?;
        self.makers.get(&filter).map(|maker| self.collected(filter, maker))
    }

    /// What the tasks of this stage are to collect.
    fn made_in(&self, stage: usize) -> Vec<Collected> {
        let makers = self.makers.iter();
        let here = makers.filter(|(id, maker)| maker.made_in == stage && self.wanted.contains(id));
        here.map(|(&id, maker)| self.collected(id, maker)).collect()
    }

    fn collected(&self, filter: u64, maker: &Maker) -> Collected {
        Collected {
            scope: self.scope.to_owned(),
            filter,
            columns: maker.columns.clone(),
            has_all_keys: maker.has_all_keys,
        }
    }

    fn settle(
        &self,
        node: Arc<dyn ExecutionPlan>,
        filters: Vec<RowFilter>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        if filters.is_empty() {
            return Ok(node);
        }
        Ok(Arc::new(FilterRowsExec::try_new(node, self.scope.to_owned(), filters)?))
    }
}

/// Puts the collector where a task's rows come together: its head only deals them out.
fn below_head(top: Arc<dyn ExecutionPlan>, what: &Collected) -> Result<Arc<dyn ExecutionPlan>> {
    let input = match top.downcast_ref::<RepartitionExec>().map(RepartitionExec::partitioning) {
        Some(Partitioning::Hash(..)) => top.children().first().map(|input| Arc::clone(input)),
        _ if top.is::<BroadcastExec>() => top.children().first().map(|input| Arc::clone(input)),
        _ => None,
    };
    let Some(input) = input else {
        return Ok(Arc::new(CollectKeysExec::try_new(top, what.clone())?));
    };
    let collecting: Arc<dyn ExecutionPlan> = Arc::new(CollectKeysExec::try_new(input, what.clone())?);
    let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute);
    top.replace_children(vec![collecting], options)
}

/// Where `columns` of an operator's output are read from another stage, and which they are there: all their values are
/// among the values there.
fn source(
    node: &Arc<dyn ExecutionPlan>,
    columns: Vec<usize>,
) -> Option<(&Arc<dyn ExecutionPlan>, Vec<usize>)> {
    if node.is_network_boundary() {
        return Some((node, columns));
    }
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        let (left, of_left, of_right) = (join.left().schema().fields().len(), 0, 1);
        let sides = match join.join_type() {
            JoinType::Inner => &[of_left, of_right][..],
            JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => &[of_left],
            JoinType::Right | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => &[of_right],
            JoinType::Full => &[],
        };
        let has_both = matches!(join.join_type(), JoinType::Inner | JoinType::Left | JoinType::Right);
        let joined = |column: usize| match join.projection.as_deref() {
            Some(projection) => projection.get(column).copied(),
            None => Some(column),
        };
        let columns = columns.into_iter().map(joined).collect::<Option<Vec<_>>>()?;
        return sides.iter().find_map(|&side| {
            let offset = if has_both && side == of_right { left } else { 0 };
            let input = if side == of_left { join.left() } else { join.right() };
            let count = input.schema().fields().len();
            let own = |column: &usize| column.checked_sub(offset).filter(|column| *column < count);
            source(input, columns.iter().map(own).collect::<Option<Vec<_>>>()?)
        });
    }
    let columns = if let Some(filter) = node.downcast_ref::<FilterExec>() {
        match filter.projection().as_deref() {
            Some(projection) => {
                columns.into_iter().map(|c| projection.get(c).copied()).collect::<Option<Vec<_>>>()?
            }
            None => columns,
        }
    } else if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        let input = |output: usize| projection.expr().get(output).and_then(|out| column(&out.expr));
        columns.into_iter().map(input).collect::<Option<Vec<_>>>()?
    } else if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        let group_by = aggregate.group_expr();
        let key = |output: usize| group_by.expr().get(output).and_then(|(key, _)| column(key));
        (group_by.is_single()).then(|| columns.into_iter().map(key).collect::<Option<Vec<_>>>())??
    } else if node.is::<RepartitionExec>() || node.is::<CoalescePartitionsExec>() || node.is::<SortExec>() {
        columns
    } else {
        return None;
    };
    source(node.children().first()?, columns)
}

/// The number of the stage whose top is the operator's input.
fn stage_below(node: &Arc<dyn ExecutionPlan>) -> Option<usize> {
    node.as_network_boundary().map(|boundary| boundary.input_stage().num())
}

fn drops_rows(node: &Arc<dyn ExecutionPlan>) -> bool {
    let join = node.downcast_ref::<HashJoinExec>();
    // Rows that travel with the plan are mostly a choice that the script or the driver has made.
    let source = node.downcast_ref::<DataSourceExec>().map(DataSourceExec::data_source);
    node.is::<FilterExec>()
        || source.is_some_and(|source| source.is::<MemorySourceConfig>())
        || node.fetch().is_some()
        || join.is_some_and(|join| {
            !matches!(join.join_type(), JoinType::Inner | JoinType::Left | JoinType::Right | JoinType::Full)
        })
}

/// The build side's key columns and their types, if keys are columns.
fn build_keys(join: &HashJoinExec) -> Option<(Vec<usize>, Vec<DataType>)> {
    let columns = join.on().iter().map(|(left, _)| column(left)).collect::<Option<Vec<_>>>()?;
    let types = types(&join.left().schema(), &columns);
    Some((columns, types))
}

fn column(expr: &Arc<dyn PhysicalExpr>) -> Option<usize> {
    expr.downcast_ref::<Column>().map(Column::index)
}

fn types(schema: &SchemaRef, columns: &[usize]) -> Vec<DataType> {
    columns.iter().map(|column| schema.field(*column).data_type().clone()).collect()
}

/// The dynamic filters of a scan, with the output columns that they look at.
fn scan_filters(node: &Arc<dyn ExecutionPlan>) -> Vec<(u64, Vec<usize>)> {
    let scan = node.downcast_ref::<DistributedLeafExec>().map_or(node, DistributedLeafExec::original);
    let Some(files) = scan
        .downcast_ref::<DataSourceExec>()
        .and_then(|scan| scan.data_source().downcast_ref::<FileScanConfig>())
    else {
        return Vec::new();
    };
    let source = files.file_source();
    let Some(predicate) = source.filter() else { return Vec::new() };
    // Predicates look at the table's columns.
    let output = |table_column: usize| match source.projection() {
        None => Some(table_column),
        Some(projection) => projection.iter().position(|out| column(&out.expr) == Some(table_column)),
    };
    split_conjunction(&predicate)
        .into_iter()
        .filter_map(|part| {
            let filter = part.downcast_ref::<DynamicFilterPhysicalExpr>()?;
            let keys = filter.children().into_iter().map(column).collect::<Option<Vec<_>>>()?;
            let columns = keys.into_iter().map(output).collect::<Option<Vec<_>>>()?;
            Some((filter.expression_id()?, columns)).filter(|(_, columns)| !columns.is_empty())
        })
        .collect()
}

/// The filters as they read above `node`, if they may as well be applied there: if it only drops or widens its input's rows, and
/// keeps the columns.
fn above(node: &Arc<dyn ExecutionPlan>, position: usize, filters: &[RowFilter]) -> Option<Vec<RowFilter>> {
    let output = |input: usize| -> Option<usize> {
        if node.is::<SelectiveScanExec>() {
            return Some(input);
        }
        if let Some(predicate) = node.downcast_ref::<FilterExec>() {
            return projected(predicate.projection().as_deref(), input);
        }
        if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
            return projection.expr().iter().position(|out| column(&out.expr) == Some(input));
        }
        let join = node.downcast_ref::<HashJoinExec>().filter(|_| position == 1)?;
        let joined = match join.join_type() {
            JoinType::Inner => join.left().schema().fields().len() + input,
            JoinType::RightSemi => input,
            _ => return None,
        };
        projected(join.projection.as_deref(), joined)
    };
    filters
        .iter()
        .map(|filter| {
            let columns = filter.columns.iter().map(|c| output(*c)).collect::<Option<Vec<_>>>()?;
            Some(RowFilter { filter: filter.filter, columns })
        })
        .collect()
}

fn projected(projection: Option<&[usize]>, column: usize) -> Option<usize> {
    match projection {
        None => Some(column),
        Some(projection) => projection.iter().position(|out| *out == column),
    }
}
