//! `df.na`: NULL and NaN filled, dropped, replaced.

use super::columns::all_of;
use crate::expression::{Value, int};
use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::rows::Rows;
use crate::scope::Column;
use datafusion::logical_expr::lit;
use datafusion::logical_expr::utils::{conjunction, disjunction};
use firesteel_spark_functions::{self as functions, Typed, is_floating, is_number};
use firesteel_spark_tree::{DataType, Literal};

fn is_of_the_kind(value: &Typed, column: &Column) -> bool {
    value.data_type == column.data_type || (is_number(&value.data_type) && is_number(&column.data_type))
}

fn place(chosen: &[Value], column: &Column) -> Option<usize> {
    chosen.iter().position(|value| value.column.as_ref().is_some_and(|chosen| chosen.id == column.id))
}

/// Only whole columns are changed, so a field of a struct would stay as it is.
fn refuse_fields(chosen: &[Value], names: &[String]) -> Result<()> {
    let field = chosen.iter().zip(names).find(|(value, name)| value.column.is_none() && name.contains('.'));
    let Some((_, name)) = field else { return Ok(()) };
    let message =
        format!("`fillna` and `replace` change no field of a struct, such as {name}; use `withField`");
    Err(Fault::new("UNSUPPORTED_FEATURE.REPLACE_NESTED_COLUMN", "0A000", message))
}

impl Resolver<'_> {
    /// The columns with these names; all without any.
    pub(super) fn chosen(&mut self, rows: &Rows, names: &[String]) -> Result<Vec<Value>> {
        match names {
            [] => Ok(all_of(rows)),
            [all] if all == "*" => Ok(all_of(rows)),
            names => names.iter().map(|name| self.named(name, &rows.scope)).collect(),
        }
    }

    pub(super) fn nan_as_null(&self, value: Typed) -> Result<Typed> {
        match is_floating(&value.data_type) {
            true => self.call("when", [self.call("not", [self.call("isnan", [value.clone()])?])?, value]),
            false => Ok(value),
        }
    }

    /// One value fills the columns of its kind; of several each fills its own.
    pub(super) fn fill(&mut self, rows: Rows, names: &[String], values: &[Literal]) -> Result<Rows> {
        let chosen = self.chosen(&rows, names)?;
        refuse_fields(&chosen, names)?;
        self.map_columns(rows, |column| {
            let value =
                place(&chosen, column).and_then(|at| values.get(if values.len() == 1 { 0 } else { at }));
            let Some(value) = value.map(functions::literal).transpose()? else { return Ok(None) };
            if values.len() == 1 && !is_of_the_kind(&value, column) {
                return Ok(None);
            }
            self.call("coalesce", [self.nan_as_null(column.typed())?, self.cast(value, &column.data_type)?])
                .map(Some)
        })
    }

    pub(super) fn drop_missing(
        &mut self,
        mut rows: Rows,
        names: &[String],
        at_least: Option<u32>,
    ) -> Result<Rows> {
        let chosen = self.chosen(&rows, names)?;
        let there = chosen.into_iter().map(|value| self.call("isnotnull", [self.nan_as_null(value.typed)?]));
        let there = there.collect::<Result<Vec<_>>>()?.into_iter();
        let condition = match at_least {
            None => conjunction(there.map(|there| there.expr)).unwrap_or_else(|| lit(true)),
            Some(1) => disjunction(there.map(|there| there.expr)).unwrap_or_else(|| lit(false)),
            Some(least) => {
                let mut count = int(0);
                for there in there {
                    count = self.call("+", [count, self.cast(there, &DataType::Integer)?])?;
                }
                count.expr.gt_eq(lit(least as i32))
            }
        };
        self.filter(&mut rows, condition)?;
        Ok(rows)
    }

    pub(super) fn replace(
        &mut self,
        rows: Rows,
        names: &[String],
        pairs: &[(Literal, Literal)],
    ) -> Result<Rows> {
        let chosen = self.chosen(&rows, names)?;
        refuse_fields(&chosen, names)?;
        self.map_columns(rows, |column| {
            let mut branches = Vec::new();
            for (old, new) in pairs.iter().filter(|_| place(&chosen, column).is_some()) {
                let old = functions::literal(old)?;
                if is_of_the_kind(&old, column) {
                    branches.extend([
                        self.call("==", [column.typed(), old])?,
                        self.cast(functions::literal(new)?, &column.data_type)?,
                    ]);
                }
            }
            (!branches.is_empty())
                .then(|| self.call("when", branches.into_iter().chain([column.typed()])))
                .transpose()
        })
    }
}
