//! Finds the scan that an operator's keys come from, and the hot keys in a sample.

use super::{Prelude, SkewPlanner};
use crate::estimate::Estimate;
use crate::expressions::{is_movable, substituted};
use crate::statistics::rows_of;
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::Column;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, SortExpr, ident};
use firesteel_operators::{
    Numbering, PlansItself, RangeKey, Routing, Sample, SplitHotKeys, added_columns, encoded_keys,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Hot keys travel in the plan of each task.
const KEY_BYTES_MAX: usize = 1024;
/// A row costs a task at least as much as so many bytes.
const ROW_BYTES_MIN: f64 = 32.0;

pub struct Origin {
    /// Steps over one scan, and the keys in their terms.
    plan: LogicalPlan,
    keys: Vec<Expr>,
    /// Whether the operator's own input is cheap to read again, and then has the same rows.
    pub is_repeatable: bool,
    /// Estimates of that input.
    pub rows: f64,
    pub row_bytes: f64,
}

pub struct HotKey {
    pub share: f64,
    /// Those of the sample.
    pub rows: Vec<usize>,
    pub has_null: bool,
}

/// By their values in Arrow's row format.
pub type HotKeys = BTreeMap<Vec<u8>, HotKey>;

pub fn is_flat(data_type: &DataType) -> bool {
    use DataType::{Binary, BinaryView, Boolean};
    data_type.is_primitive() || data_type.is_string() || matches!(data_type, Binary | BinaryView | Boolean)
}

pub fn projected(input: LogicalPlan, columns: impl IntoIterator<Item = Expr>) -> Result<LogicalPlan> {
    Projection::try_new(columns.into_iter().collect(), Arc::new(input)).map(LogicalPlan::Projection)
}

pub fn columns_of(plan: &LogicalPlan) -> impl Iterator<Item = Expr> + use<> {
    plan.schema().columns().into_iter().map(Expr::Column)
}

/// Text files are dear to read twice, and which of their rows are malformed depends on the columns that are read.
fn only_scans(mut plan: &LogicalPlan, takes_text: bool) -> bool {
    loop {
        let is_by_row = match plan {
            LogicalPlan::TableScan(scan) => {
                return scan.fetch.is_none()
                    && rows_of(scan).is_some_and(|rows| takes_text || !rows.is_guess);
            }
            LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => {
                plan.expressions().iter().all(is_movable)
            }
            _ => Numbering::of(plan).is_some_and(|numbering| numbering.partitions.is_some()),
        };
        if !is_by_row {
            return false;
        }
        plan = plan.inputs()[0];
    }
}

/// The input that all keys come from, and the keys in its terms.
fn step_down<'a>(plan: &'a LogicalPlan, keys: &[Expr]) -> Option<(&'a LogicalPlan, Vec<Expr>)> {
    let sources: Vec<Expr> = match plan {
        LogicalPlan::Projection(step) => step.expr.clone(),
        LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => columns_of(plan.inputs().first()?).collect(),
        LogicalPlan::Filter(_) | LogicalPlan::Window(_) | LogicalPlan::Join(_) | LogicalPlan::Sort(_) => {
            columns_of(plan).collect()
        }
        // Unless there are other keys, each value is left once.
        LogicalPlan::Aggregate(step) if step.group_expr.len() > keys.len() => columns_of(plan).collect(),
        _ => added_columns(plan).map(|_| columns_of(plan).collect())?,
    };

    let source = |column: &Column| Ok(sources[plan.schema().index_of_column(column)?].clone().unalias());
    let keys: Vec<_> =
        keys.iter().map(|key| substituted(key, source).ok().filter(is_movable)).collect::<Option<_>>()?;
    let has_keys = |input: &&LogicalPlan| {
        keys.iter().flat_map(Expr::column_refs).all(|column| input.schema().has_column(column))
    };
    Some((plan.inputs().into_iter().find(has_keys)?, keys))
}

impl SkewPlanner<'_> {
    /// `None` also for an input that is too small for a hot key.
    pub(super) fn origin(self, input: &LogicalPlan, mut keys: Vec<Expr>) -> Option<Origin> {
        let size = Estimate::of(input, self.costs())?.size;
        let row_bytes = size.row_bytes.max(ROW_BYTES_MIN);
        if size.rows * row_bytes < self.bytes_min || !keys.iter().all(is_movable) {
            return None;
        }

        let mut plan = input;
        while !keys.is_empty() && !only_scans(plan, true) {
            (plan, keys) = step_down(plan, &keys)?;
        }
        Some(Origin {
            plan: plan.clone(),
            keys,
            is_repeatable: only_scans(input, false),
            rows: size.rows,
            row_bytes,
        })
    }

    /// By the first batches of the scan.
    pub(super) async fn likely_hot_keys(self, origin: &Origin, prelude: &mut dyn Prelude) -> Result<HotKeys> {
        if origin.keys.is_empty() {
            return Ok([(Vec::new(), HotKey { share: 1.0, rows: Vec::new(), has_null: false })].into());
        }

        let keyed = Keyed::new(&origin.plan, &origin.keys, &[], "skew")?;
        match prelude.collect(keyed.sample(Sample::FirstBatches)?).await {
            Some(sample) => keyed.hot_keys(&sample, self.hot_share(origin.rows * origin.row_bytes)),
            None => Ok(HotKeys::new()),
        }
    }
}

/// A plan with its keys as columns of known names.
pub struct Keyed {
    input: LogicalPlan,
    with_keys: LogicalPlan,
    pub step: SplitHotKeys,
}

impl Keyed {
    pub fn new(input: &LogicalPlan, keys: &[Expr], order: &[SortExpr], name: &str) -> Result<Self> {
        let mut columns: Vec<_> = columns_of(input).collect();
        let mut add = |key: SortExpr| {
            let column = format!("{name}:key_{}", columns.len());
            columns.push(key.expr.alias(&column));
            RangeKey { column, descending: !key.asc, nulls_first: key.nulls_first }
        };

        let step = SplitHotKeys {
            keys: keys.iter().map(|key| add(key.clone().sort(true, true))).collect(),
            order: order.iter().cloned().map(add).collect(),
            hot: Vec::new(),
            piece_column: format!("{name}:piece"),
            copy_column: format!("{name}:is_copy"),
        };
        Ok(Self { input: input.clone(), with_keys: projected(input.clone(), columns)?, step })
    }

    pub fn piece(&self) -> Expr {
        ident(&self.step.piece_column)
    }

    pub fn is_copy(&self) -> Expr {
        ident(&self.step.copy_column)
    }

    /// Has the keys, and then those of the order.
    pub fn sample(&self, how: Sample) -> Result<LogicalPlan> {
        how.above(projected(self.with_keys.clone(), self.step.reads().into_iter().map(ident))?)
    }

    pub fn hot_keys(&self, sample: &RecordBatch, share_min: f64) -> Result<HotKeys> {
        let keys = &self.step.keys;
        let encoded = (!keys.is_empty()).then(|| encoded_keys(keys, sample)).transpose()?;
        let mut groups: BTreeMap<&[u8], Vec<usize>> = BTreeMap::new();
        for row in 0..sample.num_rows() {
            groups.entry(encoded.as_ref().map_or(&[], |keys| keys.row(row).data())).or_default().push(row);
        }

        let hot = groups.into_iter().filter_map(|(key, rows)| {
            let share = rows.len() as f64 / sample.num_rows() as f64;
            let has_null = sample.columns()[..keys.len()].iter().any(|column| column.is_null(rows[0]));
            (share >= share_min && key.len() <= KEY_BYTES_MAX)
                .then(|| (key.to_vec(), HotKey { share, rows, has_null }))
        });
        Ok(hot.collect())
    }

    /// The input's columns, the piece, and whether the row is a copy.
    pub fn split(&self, hot: Vec<(Vec<u8>, Routing)>) -> Result<LogicalPlan> {
        let split = SplitHotKeys { hot, ..self.step.clone() }.above(self.with_keys.clone())?;
        projected(split, columns_of(&self.input).chain([self.piece(), self.is_copy()]))
    }
}
