//! `describe`, `summary` and `df.stat`.

use crate::expression::{Value, double, int, text};
use crate::faults::{Result, illegal};
use crate::resolve::Resolver;
use crate::rows::{Key, Rows};
use firesteel_spark_functions::{self as functions, Over, Typed, is_number};
use firesteel_spark_tree::{CastMode, DataType, JoinCondition, JoinKind};

pub const DESCRIBED: [&str; 5] = ["count", "mean", "stddev", "min", "max"];
pub const SUMMARY: [&str; 8] = ["count", "mean", "stddev", "min", "25%", "50%", "75%", "max"];

/// A sketch with a smaller relative error would be too large, so the quantiles are exact.
const ERROR_MIN: f64 = 1e-5;

impl Resolver<'_> {
    pub(super) fn summary(
        &mut self,
        rows: Rows,
        names: &[String],
        statistics: &[impl AsRef<str>],
    ) -> Result<Rows> {
        let mut columns = self.chosen(&rows, names)?;
        columns.retain(|column| {
            is_number(&column.typed.data_type) || column.typed.data_type == DataType::String
        });
        let mut lines = Vec::new();
        for (statistic, place) in statistics.iter().map(AsRef::as_ref).zip(0..) {
            let mut cells = vec![int(place), Typed { nullable: true, ..text(statistic) }];
            for column in &columns {
                cells.push(Typed {
                    nullable: true,
                    ..self.cast(self.statistic(statistic, column.typed.clone())?, &DataType::String)?
                });
            }
            lines.push(self.call("struct", cells)?);
        }
        let headings = ["place", "summary"].into_iter().chain(columns.iter().map(Value::name));
        let items =
            self.one_row_each(lines)?.into_iter().zip(headings).map(|(item, name)| item.renamed(name));
        let mut rows = self.aggregate(rows, Vec::new(), items.collect())?;
        rows.order = vec![Key::ascending(rows.scope.columns.remove(0).id.clone())];
        Ok(rows)
    }

    fn statistic(&self, statistic: &str, value: Typed) -> Result<Typed> {
        let number = match value.data_type {
            DataType::String => {
                functions::cast(value.clone(), &DataType::Double, CastMode::Try, self.session)?
            }
            _ => value.clone(),
        };
        let percent = statistic.strip_suffix('%').and_then(|percent| percent.parse::<f64>().ok());
        match (statistic.to_lowercase().as_str(), percent) {
            (_, Some(percent @ 0.0..=100.0)) => {
                self.total("percentile_approx", [number, double(percent / 100.0)])
            }
            (name @ ("mean" | "stddev"), _) => self.total(name, [number]),
            (name @ ("count" | "min" | "max" | "approx_count_distinct"), _) => self.total(name, [value]),
            ("count_distinct", _) => {
                Ok(functions::aggregate("count", vec![value], true, None, Vec::new(), None, self.session)?)
            }
            _ => Err(illegal(format!(
                "{statistic} is no statistic; there are {}, count_distinct",
                SUMMARY.join(", ")
            ))),
        }
    }

    fn number(&mut self, name: &str, rows: &Rows) -> Result<Typed> {
        match self.named(name, &rows.scope)?.typed {
            value if is_number(&value.data_type) => self.cast(value, &DataType::Double),
            other => Err(illegal(format!(
                "the column {name} is of the type \"{}\", and numbers are needed",
                other.data_type.sql()
            ))),
        }
    }

    /// `cov` and `corr`, which take NULL for 0: an aggregate, its column's name, and its value without rows.
    pub(super) fn of_pairs(
        &mut self,
        rows: Rows,
        (function, name, empty): (&str, &str, f64),
        columns: [&String; 2],
    ) -> Result<Rows> {
        let mut arguments = Vec::new();
        for column in columns {
            let value = self.number(column, &rows)?;
            arguments.push(self.call("coalesce", [value, double(0.0)])?);
        }
        let value = self.call("coalesce", [self.total(function, arguments)?, double(empty)])?;
        self.aggregate(rows, Vec::new(), vec![Value::named(value, name)])
    }

    pub(super) fn quantiles(
        &mut self,
        rows: Rows,
        names: &[String],
        probabilities: &[f64],
        error: f64,
    ) -> Result<Rows> {
        let wanted = self.call("array", probabilities.iter().copied().map(double))?;
        let mut lists = Vec::new();
        for name in names {
            let value = self.number(name, &rows)?;
            let value = self.nan_as_null(value)?;
            let found = match error < ERROR_MIN && self.is_large(&rows) && !probabilities.is_empty() {
                true => self.total("percentile_disc", [value, wanted.clone()])?,
                false => self
                    .total("percentile_approx", [value, wanted.clone(), int(error.recip().ceil() as i32)])?,
            };
            lists.push(self.call("coalesce", [found, self.call("array", [])?])?);
        }
        self.aggregate(rows, Vec::new(), vec![Value::named(self.call("array", lists)?, "approx_quantile")])
    }

    /// The values that at least `support` of the rows have. Spark may name rarer ones, too.
    pub(super) fn frequent(&mut self, rows: Rows, names: &[String], support: f64) -> Result<Rows> {
        let mut all = super::sources::one_row()?;
        for name in names {
            let rows = rows.clone().anew()?;
            let key = self.named(name, &rows.scope)?;
            let mut counts =
                self.aggregate(rows, vec![key], vec![Value::named(self.total("count", [int(1)])?, "count")])?;
            let (value, count) = (counts.scope.columns[0].typed(), counts.scope.columns[1].typed());
            let total = functions::window(
                "sum",
                vec![count.clone()],
                false,
                None,
                None,
                Over::default(),
                self.session,
            )?;
            self.filter(
                &mut counts,
                self.call(">=", [count, self.call("*", [total, double(support)])?])?.expr,
            )?;
            // Inside an array a NULL is collected, too.
            let items =
                self.call("flatten", [self.total("collect_list", [self.call("array", [value])?])?])?;
            let items =
                self.aggregate(counts, Vec::new(), vec![Value::named(items, &format!("{name}_freqItems"))])?;
            all = self.joined(all, items, JoinKind::Cross, &JoinCondition::None)?;
        }
        Ok(all)
    }
}
