//! Partitions as a script asks for them. They decide files and `spark_partition_id()`; how many tasks run is the engine's choice.

use super::join_hints::{join_hint, with_hint};
use crate::expression::{Names, int, sure};
use crate::faults::{Result, illegal};
use crate::resolve::Resolver;
use crate::rows::{Dealing, Key, Layout, PartitionKey, Rows};
use crate::scope::{Frame, by_id, new_id};
use arrow::compute::SortOptions;
use arrow::datatypes::DataType as Arrow;
use datafusion::logical_expr::expr::Sort;
use datafusion::logical_expr::{Expr, LogicalPlan, cast, lit};
use firesteel_operators::{Arrangement, ROW_BITS, Spread};
use firesteel_spark_functions::Order;
use firesteel_spark_tree::{DataType, Expression, Literal, SortOrder};

/// The default of `spark.sql.shuffle.partitions`.
pub(super) const PARTITIONS: u32 = 200;

/// With this hint, `TypedSteps.java` says which Dataset's columns these rows have, although that is not in their plan.
const SAME_COLUMNS: &str = "__firesteel_same_columns";

/// The partitions of a union of two sides that a script has dealt out by keys.
pub(super) struct UnitedPartitions {
    pub id: String,
    /// The number that the right side's first partition gets.
    offset: u32,
    count: u32,
}

impl UnitedPartitions {
    const NAME: &str = "united";

    pub fn of(left: &Rows, right: &Rows) -> Option<Self> {
        let of_side = |rows: &Rows| {
            let layout = rows.layout.as_ref().filter(|_| rows.stream.is_none())?;
            let Layout { count: Some(count), by: Dealing::Column(id), .. } = layout else { return None };
            Some((*count, id.clone(), layout.key_places(&rows.scope)))
        };
        let ((first, id, keys), (second, _, other_keys)) = (of_side(left)?, of_side(right)?);

        // Spark merges the partitions of sides that are dealt out alike.
        let offset = if first == second && keys.is_some() && keys == other_keys { 0 } else { first };
        // With the same id, a chain of unions stays one node.
        let id = if id.starts_with(Self::NAME) { id } else { new_id(Self::NAME) };
        Some(Self { id, offset, count: offset.checked_add(second).filter(|count| *count < 1 << 20)? })
    }

    pub fn layout(self) -> Layout {
        Layout::new(Some(self.count), Dealing::Column(self.id))
    }
}

impl Resolver<'_> {
    /// The column that tells a side's rows their partition in the union.
    pub(super) fn united_partition(
        &self,
        rows: &mut Rows,
        united: &UnitedPartitions,
        is_right: bool,
    ) -> Result<Expr> {
        let is_there =
            matches!(&rows.layout, Some(Layout { by: Dealing::Column(id), .. }) if *id == united.id);
        let own = if is_there { by_id(&united.id) } else { self.partition_id(rows)? };
        Ok(if is_right { own + lit(united.offset as i32) } else { own }.alias(&united.id))
    }

    /// An unknown hint is ignored, as in Spark.
    pub(super) fn hint(&mut self, mut rows: Rows, name: &str, parameters: &[Expression]) -> Result<Rows> {
        if let (SAME_COLUMNS, &[Expression::Literal(Literal::Long(plan_id))]) = (name, parameters) {
            let columns = rows.scope.columns.as_slice().into();
            rows.scope.frames.push(Frame { plan_id, columns, hidden: Vec::new(), is_input: false });
            return Ok(rows);
        }

        let (count, keys) = match parameters {
            [Expression::Literal(Literal::Integer(count)), keys @ ..] => (Some(*count), keys),
            keys => (None, keys),
        };
        let positive = |count: i32| {
            u32::try_from(count)
                .ok()
                .filter(|count| *count > 0)
                .ok_or_else(|| illegal("the number of partitions has to be positive"))
        };
        let name = name.to_lowercase();
        let key = |key: &Expression| {
            let child = if let Expression::Literal(Literal::String(name)) = key {
                Expression::column(name)
            } else {
                key.clone()
            };
            match name.ends_with("range") {
                true => {
                    Expression::Order(Box::new(SortOrder { child, descending: false, nulls_first: None }))
                }
                false => child,
            }
        };
        match (name.as_str(), count) {
            ("coalesce", Some(count)) => Ok(Self::coalesce(rows, positive(count)?)),
            ("repartition" | "repartition_by_range" | "rebalance", _) if !parameters.is_empty() => self
                .repartition(
                    rows,
                    &keys.iter().map(key).collect::<Vec<_>>(),
                    count.map(positive).transpose()?,
                ),
            (name, _) => with_hint(rows, join_hint(name).filter(|_| parameters.is_empty())),
        }
    }

    pub(super) fn coalesce(mut rows: Rows, most: u32) -> Rows {
        rows.layout = Some(match rows.layout.take() {
            Some(Layout { count, by, .. }) => {
                Layout::new(Some(count.map_or(most, |count| count.min(most))), by)
            }
            None => Layout::new(Some(most), Dealing::Merged),
        });
        rows
    }

    pub(super) fn repartition(
        &mut self,
        mut rows: Rows,
        keys: &[Expression],
        count: Option<u32>,
    ) -> Result<Rows> {
        let names = Names::with_dropped(&rows.scope);
        let mut key_exprs = Vec::new();
        let number = match keys {
            [] => None,
            [Expression::Order(_), ..] => {
                let sort =
                    |key: &Expression| SortOrder { child: key.clone(), descending: false, nulls_first: None };
                let order_by = keys
                    .iter()
                    .map(|key| Ok(self.order(&sort(key), names)?.0.sort()))
                    .collect::<Result<Vec<_>>>()?;
                key_exprs.extend(order_by.iter().map(|key| key.expr.clone()));
                Some(self.range_number(&mut rows, order_by, count.unwrap_or(PARTITIONS))?)
            }
            [Expression::Function { name, arguments, .. }]
                if name == "direct_shuffle_partition_id" && arguments.len() == 1 =>
            {
                let id = self.value(&arguments[0], names)?.typed;
                Some(self.call("coalesce", [self.cast(id, &DataType::Integer)?, int(0)])?)
            }
            keys => {
                let keys = self.values(keys, names)?;
                key_exprs.extend(keys.iter().map(|key| key.typed.expr.clone()));
                Some(self.call(
                    "hash",
                    keys.into_iter().map(|key| firesteel_spark_functions::collation_key(key.typed)),
                )?)
            }
        };
        let by = match number {
            Some(number) => Dealing::Column(self.id(&mut rows, number.expr)?),
            None => Dealing::RoundRobin,
        };
        // `orderBy(…).repartition(1)` is written for one sorted file.
        if count != Some(1) {
            rows.shuffled();
        }
        if let ([Expression::Order(_), ..], Dealing::Column(range), 2..) =
            (keys, &by, count.unwrap_or(PARTITIONS))
        {
            (rows.order, rows.is_sorted_within) = (vec![Key::ascending(range.clone())], true);
        }
        let keys = key_exprs.into_iter().map(PartitionKey::new).collect();
        rows.layout = Some(Layout { count, by, keys });
        Ok(rows)
    }

    pub(super) fn sort_within(&self, mut rows: Rows, order: Vec<Order>) -> Result<Rows> {
        let ids = self.ids(&mut rows, order.iter().map(|key| key.sort().expr).collect())?;
        let key =
            |(id, key): (String, Order)| Key { id, descending: key.descending, nulls_first: key.nulls_first };
        self.sort_partitions(&mut rows, ids.into_iter().zip(order).map(key).collect())?;
        Ok(rows)
    }

    /// Rows that tie stay in the order that they have.
    pub(super) fn sort_partitions(&self, rows: &mut Rows, mut keys: Vec<Key>) -> Result<()> {
        let is_one = match &rows.layout {
            Some(layout) => layout.count == Some(1) || (layout.count.is_none() && self.is_small(rows)),
            None => Self::is_sorted(rows) || self.is_small(rows),
        };
        if !is_one {
            let partition = self.partition_id(rows)?;
            keys.insert(0, Key::ascending(self.id(rows, partition)?));
            if rows.layout.is_none()
                && let Some((_, count, _)) = rows.source_partition(&self.session.conf)?
            {
                let by = Dealing::Column(keys[0].id.clone());
                rows.layout = Some(Layout::new(u32::try_from(count).ok(), by));
            }
        }
        let layout = rows.layout.take();
        keys.append(&mut rows.order);
        rows.order_by(keys);
        (rows.is_sorted_within, rows.layout) = (true, layout);
        Ok(())
    }

    /// A window leaves its rows sorted. Scripts rely on that where all are in one partition, or in those of a `repartition`.
    pub(crate) fn after_window(
        &self,
        rows: &mut Rows,
        partition_by: Vec<Expr>,
        order_by: Vec<Sort>,
    ) -> Result<()> {
        let is_one_partition = partition_by.is_empty() || rows.has_one_partition();
        let kept =
            rows.layout.clone().filter(|layout| !is_one_partition && layout.is_clustered_by(&partition_by));
        let sorts = partition_by.into_iter().map(|key| key.sort(true, true)).chain(order_by);
        let mut keys: Vec<Key> = sorts.filter_map(|sort| Key::of(&sort)).collect();
        if !keys.is_empty() {
            // Spark's sort is stable.
            keys.extend(rows.order.clone());
        }

        match kept {
            Some(Layout { count: Some(_), .. }) => self.sort_partitions(rows, keys)?,
            _ if is_one_partition || self.is_small(rows) => rows.order_by(keys),
            Some(layout) => {
                rows.order_by(keys);
                rows.is_sorted_within = true;
                rows.layout = Some(layout);
            }
            None => rows.shuffled(),
        }
        rows.is_one_partition = is_one_partition;
        Ok(())
    }

    /// All rows of a sort are one partition.
    pub(super) fn is_sorted(rows: &Rows) -> bool {
        !rows.order.is_empty() && !rows.is_sorted_within
    }

    /// The INT column with the partition of a scan whose rows still stream by, and how many there are.
    pub(super) fn scan_partition(&self, rows: &mut Rows) -> Result<Option<(String, u64)>> {
        let mut traced = rows.clone();
        let Some((column, count, true)) = traced.source_partition(&self.session.conf)? else {
            return Ok(None);
        };
        *rows = traced;
        Ok(Some((self.id(rows, cast(upper_bits(by_id(&column)), Arrow::Int32))?, count)))
    }

    /// `spark_partition_id()`
    pub(crate) fn partition_id(&self, rows: &mut Rows) -> Result<Expr> {
        let conf = &self.session.conf;
        let Some(Layout { count, by, keys }) = rows.layout.clone() else {
            let position = match rows.source_partition(conf)? {
                _ if Self::is_sorted(rows) => return Ok(lit(0i32)),
                Some((column, ..)) => by_id(&column),
                None => rows.position(conf)?,
            };
            return Ok(cast(upper_bits(position), Arrow::Int32));
        };
        let count = match count {
            Some(count) => count,
            None if self.is_small(rows) => 1,
            None => u32::try_from(conf.number("spark.sql.shuffle.partitions", PARTITIONS.into()))
                .unwrap_or(PARTITIONS)
                .max(1),
        };
        let number = match by {
            _ if count == 1 => return Ok(lit(0i32)),
            Dealing::Column(id) => sure(by_id(&id), DataType::Integer),
            by => sure(self.dealt(rows, &by, count)?, DataType::Long),
        };
        let partition = self.cast(self.call("pmod", [number, int(count as i32)])?, &DataType::Integer)?;
        let id = self.id(rows, partition.expr)?;
        // Later steps find each row in the same partition.
        rows.layout = Some(Layout { count: Some(count), by: Dealing::Column(id.clone()), keys });
        Ok(by_id(&id))
    }

    /// A number whose remainder is the row's partition after `repartition(count)` or `coalesce(count)`.
    fn dealt(&self, rows: &mut Rows, by: &Dealing, count: u32) -> Result<Expr> {
        let conf = &self.session.conf;
        let is_merged = matches!(by, Dealing::Merged);
        match rows.source_partition(conf)? {
            Some((column, all, _)) if is_merged => {
                let kept = all.min(count.into());
                Ok(upper_bits(by_id(&column)) * lit(kept as i64) / lit(all as i64))
            }
            None if is_merged && self.is_small(rows) => Ok(lit(0i64)),
            None if !self.is_small(rows) && !rows.ends_in_aggregate() => rows.identity(conf),
            _ => {
                let position = rows.position(conf)?;
                let position = by_id(&self.id(rows, position)?);
                Ok((position.clone() & lit((1i64 << ROW_BITS) - 1)) + upper_bits(position))
            }
        }
    }

    /// `monotonically_increasing_id()`: it grows with the order where there is one.
    pub(crate) fn row_id(&self, rows: &mut Rows) -> Result<Expr> {
        let conf = &self.session.conf;
        let is_one = match &rows.layout {
            None => !rows.order.is_empty(),
            Some(layout) => layout.count == Some(1) || (layout.count.is_none() && self.is_small(rows)),
        };
        let id = match rows.layout {
            _ if is_one => rows.index_among(Vec::new(), conf)?,
            None => rows.position(conf)?,
            Some(_) => {
                let partition = self.partition_id(rows)?;
                let first = cast(partition.clone(), Arrow::Int64) << lit(i64::from(ROW_BITS));
                let index = rows.index_among(vec![partition.clone()], conf)?;
                if let (true, Some(column)) = (rows.order.is_empty(), partition.try_as_col()) {
                    (rows.order, rows.is_sorted_within) = (vec![Key::ascending(column.name.clone())], true);
                }
                first + index
            }
        };
        Ok(by_id(&self.id(rows, id)?))
    }

    pub(crate) fn arranged(&self, mut rows: Rows) -> Result<(LogicalPlan, Arrangement)> {
        let (width, mut more) = (rows.scope.columns.len(), Vec::new());
        let (is_sorted, conf) = (Self::is_sorted(&rows), &self.session.conf);
        let is_free = rows.layout.is_none() && rows.order.is_empty();
        match &rows.layout {
            _ if !rows.order.is_empty() => rows.fix_order(conf)?,
            _ if self.is_small(&rows) && !rows.has_join()? => {}
            None if self.is_small(&rows) => rows.fix_order(conf)?,
            None => rows.keep_scan_order(conf)?,
            Some(Layout { count: Some(1), .. } | Layout { by: Dealing::Merged, .. }) => {
                rows.fix_order(conf)?
            }
            // As on Spark, a shuffle leaves the rows of a file in no order. They are not worth a sort.
            Some(_) => {}
        }
        let (spread, file) = match rows.layout.clone() {
            Some(Layout { count: Some(1), .. }) => (Spread::One, None),
            _ if is_sorted => (Spread::One, None),
            Some(Layout { count: Some(_), .. }) => {
                let partition = self.partition_id(&mut rows)?;
                more.push(self.id(&mut rows, partition)?);
                (Spread::By(vec![width]), Some(width))
            }
            Some(Layout { by: Dealing::Column(id), .. }) => {
                more.push(id);
                (Spread::By(vec![width]), None)
            }
            _ if is_free => (Spread::Free, None),
            _ => (Spread::Any, None),
        };
        let mut order = Vec::new();
        for Key { id, descending, nulls_first } in rows.order.clone() {
            order.push((width + more.len(), SortOptions { descending, nulls_first }));
            more.push(id);
        }
        Ok((rows.output(&more)?, Arrangement { spread, order, file }))
    }
}

fn upper_bits(position: Expr) -> Expr {
    position >> lit(i64::from(ROW_BITS))
}
