//! Rows that become columns, and columns that become rows.

use super::columns::all_of;
use super::large_groups;
use crate::expression::{Names, Value, int, long, sure, text};
use crate::faults::{Fault, Result, illegal};
use crate::lower::{has, is_aggregate};
use crate::resolve::Resolver;
use crate::rows::{Key, Rows};
use crate::scope::Scope;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::expr::NullTreatment;
use datafusion::logical_expr::utils::disjunction;
use datafusion::logical_expr::{Expr, lit};
use firesteel_spark_functions::{self as functions, Typed, common_type, is_number};
use firesteel_spark_tree::{DataType, Expression, Pivot, Unpivot};

/// With more values, a filtered aggregate for each cell costs more than a second grouping.
const FILTERED_VALUES_MAX: usize = 16;

/// The columns that none of `values` reads.
fn others<'v>(rows: &Rows, values: impl Iterator<Item = &'v Value> + Clone) -> Vec<Value> {
    let is_read = |column: &Value| {
        values.clone().any(|value| has(&value.typed.expr, |part| *part == column.typed.expr))
    };
    all_of(rows).into_iter().filter(|column| !is_read(column)).collect()
}

fn cell_name(heading: &str, aggregate: &Value, all: &[Value]) -> String {
    if all.len() == 1 { heading.to_owned() } else { format!("{heading}_{}", aggregate.name()) }
}

/// The same aggregates of fewer rows.
fn only_where(aggregate: &Typed, condition: &Expr) -> Result<Typed> {
    let expr = aggregate
        .expr
        .clone()
        .transform_up(|part| Ok(Transformed::yes(large_groups::only_where(part, condition))))?;
    Ok(Typed { expr: expr.data, ..aggregate.clone() })
}

/// Spark computes cells that are no numbers over NULLs in place of the other rows, which `first` and `last` have to skip.
fn ignoring_nulls(cell: Expr) -> Result<Expr> {
    let cell = cell.transform_up(|mut part| {
        if let Expr::AggregateFunction(call) = &mut part
            && matches!(call.func.name(), "first_value" | "last_value")
        {
            call.params.null_treatment = Some(NullTreatment::IgnoreNulls);
        }
        Ok(Transformed::yes(part))
    })?;
    Ok(cell.data)
}

impl Resolver<'_> {
    fn most(&self, setting: &str, default: i64) -> usize {
        usize::try_from(self.session.conf.number(setting, default)).unwrap_or(0)
    }

    /// Without `keys`, as in SQL, rows are grouped by all columns that the pivot does not read.
    pub(super) fn pivot(
        &mut self,
        rows: Rows,
        keys: Option<&[Expression]>,
        aggregates: &[Expression],
        pivot: &Pivot,
    ) -> Result<Rows> {
        let names = Names::of(&rows.scope);
        let (by, aggregates) = (self.values(&pivot.columns, names)?, self.values(aggregates, names)?);
        let is_loose =
            |value: &&Value| !has(&value.typed.expr, is_aggregate) && value.typed.expr.any_column_refs();
        if let Some(loose) = aggregates.iter().find(is_loose) {
            return Err(Fault::new(
                "MISSING_AGGREGATION",
                "42803",
                format!("a pivot needs aggregates, and \"{}\" is none", loose.text),
            ));
        }
        let keys = keys.map_or_else(
            || Ok(others(&rows, by.iter().chain(&aggregates))),
            |keys| self.values(keys, names),
        )?;
        let by = match by.as_slice() {
            [one] => one.typed.clone(),
            several => self.call("struct", several.iter().map(|value| value.typed.clone()))?,
        };
        let values = match pivot.values.as_slice() {
            [] => self.occurring(&rows, &by)?,
            values => self.values(values, Names::of(&Scope::default()))?,
        };
        // Where all cells are numbers, Spark leaves NULL in those without rows, also for a count.
        let leaves_null = aggregates
            .iter()
            .all(|value| is_number(&value.typed.data_type) || value.typed.data_type == DataType::Boolean);
        let is_null_if_empty = |value: &Value| matches!(&value.typed.expr, Expr::AggregateFunction(call) if matches!(call.func.name(), "first_value" | "last_value" | "min" | "max"));
        if self.groups_twice(&rows, &by, &values) && (leaves_null || aggregates.iter().all(is_null_if_empty))
        {
            let mut aggregates = aggregates;
            for aggregate in aggregates.iter_mut().filter(|_| !leaves_null) {
                aggregate.typed.expr = ignoring_nulls(std::mem::take(&mut aggregate.typed.expr))?;
            }
            return self.pivot_in_two_steps(rows, keys, by, &values, &aggregates);
        }

        let mut cells = Vec::new();
        for value in values {
            let heading = self.heading(&value)?;
            let is_it = self.call("<=>", [by.clone(), self.cast(value.typed, &by.data_type)?])?.expr;
            for aggregate in &aggregates {
                let mut cell = only_where(&aggregate.typed, &is_it)?;
                if !leaves_null {
                    cell.expr = ignoring_nulls(cell.expr)?;
                } else if !(cell.nullable && is_aggregate(&cell.expr)) {
                    let count = only_where(&self.total("count", [int(1)])?, &is_it)?;
                    cell = self.call("when", [self.call(">", [count, long(0)])?, cell])?;
                }
                cells.push(Value::named(cell, &cell_name(&heading, aggregate, &aggregates)));
            }
        }
        self.aggregate(rows, keys, cells)
    }

    fn groups_twice(&self, rows: &Rows, by: &Typed, values: &[Value]) -> bool {
        let stored = functions::arrow_type(&by.data_type);
        values.len() > FILTERED_VALUES_MAX
            && !stored.is_nested()
            && !stored.is_floating()
            && rows.stream.is_none()
            && !self.is_small(rows)
    }

    /// As Spark does: groups by the keys and the pivot column, and then puts the results of each key side by side.
    fn pivot_in_two_steps(
        &self,
        rows: Rows,
        mut keys: Vec<Value>,
        by: Typed,
        values: &[Value],
        aggregates: &[Value],
    ) -> Result<Rows> {
        let width = keys.len();
        let wanted = values.iter().map(|value| self.cast(value.typed.clone(), &by.data_type));
        let wanted = wanted.collect::<Result<Vec<_>>>()?;

        // An aggregate's argument may fail on the rows of other values.
        let is_listed =
            by.expr.clone().in_list(wanted.iter().map(|value| value.expr.clone()).collect(), false);
        let is_wanted = is_listed.or(by.expr.clone().is_null());
        let guarded = |value: &Value| Ok(Value::named(only_where(&value.typed, &is_wanted)?, value.name()));

        let wanted = self.call("array", wanted)?;
        keys.push(Value::named(by, "pivot"));
        let grouped = self.aggregate(rows, keys, aggregates.iter().map(guarded).collect::<Result<_>>()?)?;

        let mut keys = all_of(&grouped);
        let results = keys.split_off(width);
        let array = |result: &Value| {
            let cells = functions::pivot_cells(
                results[0].typed.clone(),
                result.typed.clone(),
                wanted.clone(),
                self.session,
            )?;
            Ok(Value::named(cells, "cells"))
        };
        let pivoted =
            self.aggregate(grouped, keys, results[1..].iter().map(array).collect::<Result<_>>()?)?;

        let mut items = all_of(&pivoted);
        let arrays = items.split_off(width);
        for (value, index) in values.iter().zip(0..) {
            let heading = self.heading(value)?;
            for (aggregate, cells) in aggregates.iter().zip(&arrays) {
                let cell = self.call("get", [cells.typed.clone(), int(index)])?;
                items.push(Value::named(cell, &cell_name(&heading, aggregate, aggregates)));
            }
        }
        self.project(pivoted, items)
    }

    fn heading(&self, value: &Value) -> Result<String> {
        match &value.name {
            Some(name) => Ok(name.clone()),
            None => Ok(self.text_of(value.typed.clone())?.unwrap_or_else(|| "null".to_owned())),
        }
    }

    /// The distinct values, sorted.
    fn occurring(&self, rows: &Rows, value: &Typed) -> Result<Vec<Value>> {
        let mut distinct =
            self.aggregate(rows.clone(), vec![Value::named(value.clone(), "value")], Vec::new())?;
        distinct.order = vec![Key::ascending(distinct.scope.columns[0].id.clone())];
        let most = self.most("spark.sql.pivotMaxValues", 10_000);
        let found = self.fetch(distinct, most)?.ok_or_else(|| {
            let message = format!(
                "the pivot would have more than {most} columns; name the values that are wanted, or raise spark.sql.pivotMaxValues"
            );
            Fault::new("_LEGACY_ERROR_TEMP_1324", "54000", message)
        })?;
        Ok(found.into_iter().flatten().map(|value| Value::new(value, String::new())).collect())
    }

    pub(super) fn crosstab(&mut self, rows: Rows, left: &str, right: &str) -> Result<Rows> {
        let mut label = |name: &str| {
            let value = self.named(name, &rows.scope)?.typed;
            self.call("coalesce", [self.cast(value, &DataType::String)?, text("null")])
        };
        let (down, across) = (label(left)?, label(right)?);
        let cell = |value: Value| {
            let count = only_where(
                &self.total("count", [int(1)])?,
                &across.expr.clone().eq(value.typed.expr.clone()),
            )?;
            Ok(Value::named(count, &self.heading(&value)?.replace('`', "")))
        };
        let values = self.occurring(&rows, &across)?;
        let keys = vec![Value::named(down, &format!("{left}_{right}"))];
        if !self.groups_twice(&rows, &across, &values) {
            return self.aggregate(rows, keys, values.into_iter().map(cell).collect::<Result<_>>()?);
        }

        let count = Value::named(self.total("count", [int(1)])?, "count");
        let pivoted = self.pivot_in_two_steps(rows, keys, across, &values, &[count])?;
        let mut items = all_of(&pivoted);
        for cell in &mut items[1..] {
            *cell = Value::named(
                self.call("coalesce", [cell.typed.clone(), long(0)])?,
                &cell.name().replace('`', ""),
            );
        }
        self.project(pivoted, items)
    }

    pub(super) fn unpivot(&mut self, rows: Rows, unpivot: &Unpivot) -> Result<Rows> {
        let names = Names::of(&rows.scope);
        let ids = unpivot.ids.as_ref().map(|ids| self.values(ids, names)).transpose()?;
        let sets: Vec<(Vec<Value>, Option<String>)> = match &unpivot.values {
            Some(sets) => sets
                .iter()
                .map(|(set, name)| Ok((self.values(set, names)?, name.clone())))
                .collect::<Result<_>>()?,
            None => {
                others(&rows, ids.iter().flatten()).into_iter().map(|column| (vec![column], None)).collect()
            }
        };
        let mut items = ids.unwrap_or_else(|| others(&rows, sets.iter().flat_map(|(set, _)| set)));
        if sets.is_empty() {
            return Err(Fault::new(
                "UNPIVOT_REQUIRES_VALUE_COLUMNS",
                "42K0A",
                "UNPIVOT needs a column that is no id",
            ));
        }
        if sets.iter().any(|(set, _)| set.len() != unpivot.value_columns.len()) {
            return Err(Fault::new(
                "UNPIVOT_VALUE_SIZE_MISMATCH",
                "428C4",
                "each set of UNPIVOT needs as many columns as there are names for values",
            ));
        }
        for at in 0..unpivot.value_columns.len() {
            self.alike(sets.iter().map(|(set, _)| &set[at]), "UNPIVOT_VALUE_DATA_TYPE_MISMATCH")?;
        }
        let row = |(set, name): (Vec<Value>, Option<String>)| {
            let name = name.unwrap_or_else(|| set.iter().map(Value::name).collect::<Vec<_>>().join("_"));
            let values = unpivot
                .value_columns
                .iter()
                .map(String::as_str)
                .zip(set.into_iter().map(|value| value.typed));
            self.structure([(unpivot.name_column.as_str(), text(&name))].into_iter().chain(values))
        };
        items.extend(self.one_row_each(sets.into_iter().map(row).collect::<Result<_>>()?)?);
        let mut rows = self.project(rows, items)?;
        if !unpivot.include_nulls {
            let values = rows.scope.columns.iter().rev().take(unpivot.value_columns.len());
            rows.keep_where(
                disjunction(values.map(|value| value.typed().expr.is_not_null()))
                    .unwrap_or_else(|| lit(true)),
            )?;
        }
        Ok(rows)
    }

    /// The fields of these structs as columns.
    pub(super) fn one_row_each(&self, structs: Vec<Typed>) -> Result<Vec<Value>> {
        self.generator("inline", vec![self.call("array", structs)?], false)
    }

    /// The type of columns that become one. Text does not turn into numbers here.
    fn alike<'v>(&self, columns: impl Iterator<Item = &'v Value>, condition: &str) -> Result<DataType> {
        let (names, types): (Vec<_>, Vec<_>) = columns
            .map(|column| {
                (
                    format!("`{}` {}", column.name(), column.typed.data_type.sql()),
                    column.typed.data_type.clone(),
                )
            })
            .unzip();
        let is_mixed = types.contains(&DataType::String)
            && types.iter().any(|other| !matches!(other, DataType::String | DataType::Null));
        common_type(&types, self.session).filter(|_| !is_mixed).ok_or_else(|| {
            Fault::new(
                condition,
                "42K09",
                format!("the columns have no type in common: {}; cast them first", names.join(", ")),
            )
        })
    }

    pub(super) fn transpose(&mut self, mut rows: Rows, index: &[Expression]) -> Result<Rows> {
        let index = self.values(index, Names::of(&rows.scope))?.into_iter().chain(all_of(&rows)).next();
        let index = index.ok_or_else(|| illegal("transpose needs a column"))?;
        let columns = others(&rows, [&index].into_iter());
        let common = self.alike(columns.iter(), "TRANSPOSE_NO_LEAST_COMMON_TYPE")?;
        let mut table =
            vec![("key".to_owned(), columns.iter().map(|column| text(column.name())).collect::<Vec<_>>())];
        self.filter(&mut rows, index.typed.expr.clone().is_not_null())?;
        let mut rows = self.project(rows, [vec![index], columns].concat())?;
        rows.order = vec![Key::ascending(rows.scope.columns[0].id.clone())];
        let most = self.most("spark.sql.transposeMaxValues", 500);
        let found = self.fetch(rows, most)?.ok_or_else(|| {
            Fault::new(
                "TRANSPOSE_EXCEED_ROW_LIMIT",
                "54006",
                format!("transpose takes {most} rows at most; raise spark.sql.transposeMaxValues"),
            )
        })?;
        for mut row in found {
            let name = self.text_of(row.remove(0))?.unwrap_or_default();
            let cell = |cell: Typed| {
                Ok(Typed { nullable: true, ..sure(self.cast(cell, &common)?.expr, common.clone()) })
            };
            table.push((name, row.into_iter().map(cell).collect::<Result<_>>()?));
        }
        self.constants(table)
    }
}
