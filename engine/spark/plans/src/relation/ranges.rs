//! Range partitions: of `repartitionByRange`, and of the files of a sorted write.

use super::layout::PARTITIONS;
use crate::expression::{int, sure};
use crate::faults::Result;
use crate::position::hash_of;
use crate::resolve::Resolver;
use crate::rows::{Dealing, Key, Layout, Rows};
use crate::scope::{by_id, new_id};
use crate::size::{input_bytes, only_reads, small_bytes};
use datafusion::logical_expr::{LogicalPlan, SortExpr, WindowFrame};
use firesteel_operators::{PlansItself, RangeCount, RangeKey, RangePartitioning};
use firesteel_spark_functions::{self as functions, Over, Typed};
use firesteel_spark_tree::DataType;

/// A file of a sorted write gets a row for so many bytes of a small input: 262,144 rows by default.
const SMALL_BYTES_PER_ROW: usize = 16;
const FILE_ROWS_MIN: usize = 10_000;
/// Where rows are large, a file gets about so much of the input.
const FILE_BYTES: usize = 32 << 20;

impl Resolver<'_> {
    /// Which of `count` equal ranges a row is in. Equal keys share a range.
    pub(super) fn range_number(&self, rows: &mut Rows, order_by: Vec<SortExpr>, count: u32) -> Result<Typed> {
        if !self.is_large(rows) {
            return self.range_by_rank(order_by, count);
        }

        let ids = self.ids(rows, order_by.iter().map(|key| key.expr.clone()).collect())?;
        let key =
            |(id, sort): (String, SortExpr)| Key { id, descending: !sort.asc, nulls_first: sort.nulls_first };
        let range = self.range_by_sample(
            rows,
            ids.into_iter().zip(order_by).map(key).collect(),
            RangeCount::exactly(count as usize),
        )?;
        Ok(sure(by_id(&range), DataType::Integer))
    }

    /// In one task, and without a run for the sample.
    fn range_by_rank(&self, order_by: Vec<SortExpr>, count: u32) -> Result<Typed> {
        let share = functions::window(
            "percent_rank",
            Vec::new(),
            false,
            None,
            None,
            Over { order_by, frame: Some(WindowFrame::new(Some(true))), ..Over::default() },
            self.session,
        )?;
        let range = self.call("ceil", [self.call("*", [share, int(count as i32)])?])?;
        self.call("greatest", [self.call("-", [self.cast(range, &DataType::Integer)?, int(1)])?, int(0)])
    }

    fn range_by_sample(&self, rows: &mut Rows, keys: Vec<Key>, count: RangeCount) -> Result<String> {
        let ties = rows.total_order(&rows.visible(), &self.session.conf)?;
        let mut hashed =
            vec![self.id(rows, rows.stable_hash(ties.into_iter().map(|key| key.id).collect())?)?];
        hashed.extend(keys.iter().map(|key| key.id.clone()));
        let hash = hash_of(&rows.plan, &hashed)?;
        let hash = self.id(rows, hash)?;

        let key = |Key { id, descending, nulls_first }| RangeKey { column: id, descending, nulls_first };
        let range = new_id("range");
        rows.step(|plan| {
            RangePartitioning::new(range.clone(), keys.into_iter().map(key).collect(), hash, count)
                .above(plan)
        })?;
        Ok(range)
    }

    /// Cuts a large sorted result into ranges, so that all tasks write it. The files' numbers ascend with their rows.
    pub(crate) fn in_sorted_files(&self, mut rows: Rows) -> Result<Rows> {
        if !Self::is_sorted(&rows)
            || rows.layout.is_some()
            || rows.is_one_partition
            || ends_in_limit(&rows.plan)
            || !self.is_large(&rows)
        {
            return Ok(rows);
        }

        let conf = &self.session.conf;
        let most = u32::try_from(conf.number("spark.sql.shuffle.partitions", PARTITIONS.into()))
            .unwrap_or(PARTITIONS)
            .max(1);
        let bytes = input_bytes(&rows.plan).filter(|_| only_reads(&rows.plan)).unwrap_or(0);
        let count = RangeCount {
            least: (bytes / FILE_BYTES).max(1),
            most: most as usize,
            rows_per_range: (small_bytes(conf) / SMALL_BYTES_PER_ROW).max(FILE_ROWS_MIN),
        };

        let keys = rows.order.clone();
        let range = self.range_by_sample(&mut rows, keys, count)?;
        rows.layout = Some(Layout::new(Some(most), Dealing::Column(range)));
        rows.is_sorted_within = true;
        Ok(rows)
    }
}

/// On Spark, too, that leaves one partition.
fn ends_in_limit(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Projection(step) => ends_in_limit(&step.input),
        other => matches!(other, LogicalPlan::Limit(_)),
    }
}
