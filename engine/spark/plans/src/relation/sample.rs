//! Samples. As on Spark, a row is kept if `rand(seed)` is within the bounds, so the parts of a `randomSplit` fit together.

use crate::expression::{Names, double, int, long, sure};
use crate::faults::{Result, illegal};
use crate::resolve::Resolver;
use crate::rows::{Key, Rows};
use crate::scope::by_id;
use firesteel_spark_functions::{self as functions, Typed};
use firesteel_spark_tree::{DataType, Expression, Literal, Sampling};

/// What rounding may add to the bounds of a `randomSplit`.
const ROUNDING: f64 = 1e-6;

impl Resolver<'_> {
    pub(super) fn sample(&self, mut rows: Rows, sampling: &Sampling) -> Result<Rows> {
        let fraction = sampling.upper - sampling.lower;
        if !(0.0..).contains(&fraction) || (!sampling.with_replacement && fraction > 1.0 + ROUNDING) {
            return Err(illegal(format!("the fraction of a sample is between 0 and 1, not {fraction}")));
        }
        // `randomSplit` sorts each partition first. Positions make that needless, except to pick the rows that Spark picks.
        if sampling.sorts_first && rows.draws_as_spark() {
            let columns = rows
                .scope
                .columns
                .iter()
                .filter(|column| !matches!(column.data_type, DataType::Map { .. } | DataType::Variant));
            let keys = columns.map(|column| Key::ascending(column.id.clone())).collect();
            self.sort_partitions(&mut rows, keys)?;
        }
        let lot = self.lot(&mut rows, sampling.seed.unwrap_or_else(|| self.catalog.seed()))?;
        if sampling.with_replacement {
            let copies = functions::helper("poisson", vec![lot, double(fraction)], self.session)?;
            let copies =
                self.generator("explode", vec![self.call("array_repeat", [int(0), copies])?], false)?;
            self.lower(&mut rows, copies.into_iter().map(|copy| copy.typed.expr).collect())?;
        } else {
            let upper = if sampling.upper > 1.0 - 1e-12 { 1.0 } else { sampling.upper };
            rows.keep_where(
                lot.expr.clone().gt_eq(double(sampling.lower).expr).and(lot.expr.lt(double(upper).expr)),
            )?;
        }
        Ok(rows)
    }

    pub(super) fn sample_by(
        &mut self,
        mut rows: Rows,
        column: &Expression,
        fractions: &[(Literal, f64)],
        seed: i64,
    ) -> Result<Rows> {
        // Spark looks the value up in a map, by its bytes.
        let stratum = functions::without_collation(self.value(column, Names::of(&rows.scope))?.typed);
        let mut branches = Vec::new();
        for (value, fraction) in fractions {
            if !(0.0..=1.0).contains(fraction) {
                return Err(illegal(format!("the fraction of a sample is between 0 and 1, not {fraction}")));
            }
            branches.extend([
                self.call("<=>", [stratum.clone(), functions::literal(value)?])?,
                double(*fraction),
            ]);
        }
        let fraction = if branches.is_empty() { double(0.0) } else { self.call("when", branches)? };
        let lot = self.lot(&mut rows, seed)?;
        self.filter(&mut rows, lot.expr.lt(fraction.expr))?;
        Ok(rows)
    }

    /// A number from 0 to before 1.
    fn lot(&self, rows: &mut Rows, seed: i64) -> Result<Typed> {
        let id = self.id(rows, self.call("rand", [long(seed)])?.expr)?;
        Ok(sure(by_id(&id), DataType::Double))
    }
}
