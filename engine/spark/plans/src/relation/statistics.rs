//! `describe`, `summary` and `df.stat`.

use crate::expression::{Value, double, int, text};
use crate::faults::{Result, illegal};
use crate::resolve::Resolver;
use crate::rows::{Key, Rows};
use crate::scope::{by_id, new_id};
use datafusion::logical_expr::ExprSchemable;
use firesteel_operators::{Expand, Slot};
use firesteel_spark_functions::{self as functions, Over, Typed, is_number};
use firesteel_spark_tree::{CastMode, DataType};
use std::collections::BTreeMap;

pub const DESCRIBED: [&str; 5] = ["count", "mean", "stddev", "min", "max"];
pub const SUMMARY: [&str; 8] = ["count", "mean", "stddev", "min", "25%", "50%", "75%", "max"];

/// A sketch with a smaller relative error would be too large, so the quantiles are exact.
const ERROR_MIN: f64 = 1e-5;

/// A quantile sketch takes a megabyte or two. More columns than this become groups, which spill.
const SKETCHES_MAX: usize = 32;

/// A copy of each row for each column.
struct ByColumn {
    rows: Rows,
    /// Of the column.
    number: Value,
    /// One for each type. Only that of the column has a value.
    slots: Vec<Value>,
    slot_of_column: Vec<usize>,
}

fn typed_columns(rows: &Rows) -> Vec<Typed> {
    rows.scope.columns.iter().map(|column| column.typed()).collect()
}

impl Resolver<'_> {
    fn by_column(&self, mut rows: Rows, columns: &[Value]) -> Result<ByColumn> {
        let ids = self.ids(&mut rows, columns.iter().map(|column| column.typed.expr.clone()).collect())?;
        let mut expand = Expand { sets: 0, set_column: new_id("set"), slots: Vec::new() };
        let mut types = Vec::new();
        let mut slots = Vec::new();
        let mut slot_of_column = Vec::new();

        for (column, id) in columns.iter().zip(ids) {
            let own = (&column.typed.data_type, by_id(&id).get_type(rows.plan.schema())?);
            let slot = types.iter().position(|known| *known == own).unwrap_or(types.len());
            if slot == types.len() {
                let name = new_id("value");
                slots.push(Value::named(
                    Typed { expr: by_id(&name), data_type: own.0.clone(), nullable: true },
                    "value",
                ));
                expand.slots.push(Slot { name, sources: BTreeMap::new() });
                types.push(own);
            }
            expand.slots[slot].sources.insert(expand.sets, id);
            expand.sets += 1;
            slot_of_column.push(slot);
        }

        let number = Value::named(Typed { expr: by_id(&expand.set_column), ..int(0) }, "column");
        rows.step(|plan| expand.above(plan))?;
        Ok(ByColumn { rows, number, slots, slot_of_column })
    }

    /// An aggregate over the rows of one column.
    fn of_column(&self, function: &str, value: Typed, number: &Typed, column: usize) -> Result<Typed> {
        let only = self.call("=", [number.clone(), int(column as i32)])?;
        Ok(functions::aggregate(function, vec![value], false, Some(only), Vec::new(), None, self.session)?)
    }

    /// One row, with an array of texts for each column.
    fn statistics_of(&self, rows: Rows, columns: &[Value], statistics: &[&str]) -> Result<Rows> {
        let all_of = |column: &Value| {
            let as_text =
                |name: &&str| self.cast(self.statistic(name, column.typed.clone())?, &DataType::String);
            let texts: Vec<_> = statistics.iter().map(as_text).collect::<Result<_>>()?;
            Ok(Value::named(self.call("array", texts)?, "statistics"))
        };
        let has_sketches = statistics.iter().any(|name| name.ends_with('%')) && !self.is_small(&rows);
        let has_collation = columns.iter().any(|column| column.typed.data_type.collation().is_some());
        if !has_sketches || has_collation || columns.len() <= SKETCHES_MAX {
            return self.aggregate(rows, Vec::new(), columns.iter().map(all_of).collect::<Result<_>>()?);
        }

        let ByColumn { rows, number, slots, slot_of_column } = self.by_column(rows, columns)?;
        let rows = self.aggregate(rows, vec![number], slots.iter().map(all_of).collect::<Result<_>>()?)?;
        let found = typed_columns(&rows);

        let of_no_rows = |name: &&str| {
            self.call(
                "nullif",
                [text(if name.to_lowercase().contains("count") { "0" } else { "" }), text("")],
            )
        };
        let of_no_rows =
            self.call("array", statistics.iter().map(of_no_rows).collect::<Result<Vec<_>>>()?)?;
        let own = |(column, slot): (usize, usize)| {
            let texts = self.of_column("max", found[1 + slot].clone(), &found[0], column)?;
            Ok(Value::named(self.call("coalesce", [texts, of_no_rows.clone()])?, "statistics"))
        };
        self.aggregate(
            rows,
            Vec::new(),
            slot_of_column.into_iter().enumerate().map(own).collect::<Result<_>>()?,
        )
    }

    pub(super) fn summary(
        &mut self,
        rows: Rows,
        names: &[String],
        statistics: &[impl AsRef<str>],
    ) -> Result<Rows> {
        let mut columns = self.chosen(&rows, names)?;
        columns.retain(|column| {
            is_number(&column.typed.data_type)
                || matches!(column.typed.data_type, DataType::String | DataType::Collated(_))
        });
        let statistics = Vec::from_iter(statistics.iter().map(AsRef::as_ref));
        let rows = self.statistics_of(rows, &columns, &statistics)?;

        // A row for each statistic, with all arrays.
        let names =
            self.call("array", statistics.iter().map(|name| Typed { nullable: true, ..text(name) }))?;
        let mut items = self.generator("posexplode", vec![names], false)?;
        items.extend(typed_columns(&rows).into_iter().map(|texts| Value::named(texts, "statistics")));
        let rows = self.project(rows, items)?;

        let found = typed_columns(&rows);
        let mut items =
            vec![Value::named(found[0].clone(), "place"), Value::named(found[1].clone(), "summary")];
        for (texts, column) in found[2..].iter().zip(&columns) {
            items.push(Value::named(self.call("get", [texts.clone(), found[0].clone()])?, column.name()));
        }
        let mut rows = self.project(rows, items)?;
        rows.order = vec![Key::ascending(rows.scope.columns.remove(0).id.clone())];
        Ok(rows)
    }

    fn statistic(&self, statistic: &str, value: Typed) -> Result<Typed> {
        let number = match value.data_type {
            DataType::String | DataType::Collated(_) => {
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
        let columns: Vec<_> =
            names.iter().map(|name| self.named(name, &rows.scope)).collect::<Result<_>>()?;
        if columns.is_empty() {
            return super::sources::one_row();
        }

        let ByColumn { rows, number, slots, slot_of_column } = self.by_column(rows, &columns)?;
        let count = Value::named(self.total("count", [int(1)])?, "count");
        let mut counts = self.aggregate(rows, [vec![number], slots].concat(), vec![count])?;
        let found = typed_columns(&counts);

        let count = found[found.len() - 1].clone();
        let over = Over { partition_by: vec![found[0].expr.clone()], ..Over::default() };
        let total = functions::window("sum", vec![count.clone()], false, None, None, over, self.session)?;
        self.filter(&mut counts, self.call(">=", [count, self.call("*", [total, double(support)])?])?.expr)?;

        let mut lists = Vec::new();
        for (column, slot) in slot_of_column.into_iter().enumerate() {
            let value = Typed { nullable: columns[column].typed.nullable, ..found[1 + slot].clone() };
            // Inside an array a NULL is collected, too.
            let items = self.of_column("collect_list", self.call("array", [value])?, &found[0], column)?;
            lists.push(Value::named(self.call("flatten", [items])?, &format!("{}_freqItems", names[column])));
        }
        self.aggregate(counts, Vec::new(), lists)
    }
}
