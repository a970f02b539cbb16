//! Relations without an input: tables, constants, ranges, names of `WITH`.

use crate::context::{RANGE_SCAN, VALUES_SCAN, memory_scan};
use crate::expression::{Names, Value, long};
use crate::faults::{Fault, Result, illegal};
use crate::resolve::Resolver;
use crate::rows::{Dealing, Layout, Rows};
use crate::scope::{Frame, Scope, same_name};
use arrow::array::{RecordBatch, new_empty_array};
use datafusion::common::ScalarValue;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::LogicalPlanBuilder;
use firesteel_operators::Range;
use firesteel_spark_functions::{self as functions, Typed, arrow_type};
use firesteel_spark_tree::{CastMode, DataType, Expression, Field, Node, Relation};
use std::sync::Arc;

pub fn one_row() -> Result<Rows> {
    Ok(Rows::new(LogicalPlanBuilder::empty(true).build()?, Vec::new()))
}

impl Resolver<'_> {
    #[inline(never)]
    pub(super) fn source(&mut self, relation: &Relation) -> Result<Rows> {
        let common = match &relation.node {
            Node::OneRow => return one_row(),
            Node::Resolved(rows) => return crate::library::embedded(rows),
            Node::Values(rows) => return self.inline_table(rows),
            Node::Range { start, end, step, partitions } => {
                return self.range(*start, *end, *step, *partitions);
            }
            Node::PythonTable { function, arguments } => return self.python_table(function, arguments),
            Node::TableFunction { name, arguments } => {
                return match self.catalog.function(name, true) {
                    Some(function) => self.python_table(&function, arguments),
                    None => self.table_function(name, arguments),
                };
            }
            Node::Table { name, .. } if name.len() == 1 => {
                self.common.iter().rfind(|(known, _)| same_name(known, &name[0], self.session))
            }
            _ => None,
        };
        if let (Some((name, _)), Node::Table { options, .. }) = (common, &relation.node)
            && firesteel_spark_tree::TIME_TRAVEL.iter().any(|key| options.contains_key(*key))
        {
            let message = format!(
                "`{name}` is defined by WITH, and has no earlier versions; put AS OF behind its table"
            );
            return Err(Fault::new("UNSUPPORTED_FEATURE.TIME_TRAVEL", "0A000", message));
        }
        let source = match common {
            Some((name, rows)) => crate::Source { rows: rows.clone(), name: vec![name.clone()] },
            None => self.catalog.source(relation)?,
        };
        let stream = source.rows.stream.or(matches!(relation.node, Node::Stream(_)).then(Default::default));
        let rows = if source.name.is_empty() {
            source.rows
        } else {
            self.table_alias(source.rows, &source.name, &[])?
        };
        let mut rows = Rows { stream, ..rows.anew()? };

        if let (None, [view]) = (common, &source.name[..]) {
            rows.scope.frames.push(Frame::of_temporary_view(view, &rows.scope.columns));
        }
        Ok(rows)
    }

    fn range(&self, start: i64, end: i64, step: i64, partitions: Option<u32>) -> Result<Rows> {
        let range = Range::new(start, end, step).ok_or_else(|| illegal("the step of a range cannot be 0"))?;
        let plan =
            LogicalPlanBuilder::scan(RANGE_SCAN, provider_as_source(Arc::new(range)), None)?.build()?;
        let mut rows = Rows::of(plan, &[Field::new("id", DataType::Long, false)])?;
        if let Some(count) = partitions
            .filter(|count| *count > 0)
            .or_else(|| crate::size::leaf_parallelism(&self.session.conf))
        {
            // Partition p begins at the row p × rows / count.
            let place = self
                .call("div", [self.call("-", [rows.scope.columns[0].typed(), long(start)])?, long(step)])?;
            let scaled =
                self.call("+", [self.call("*", [place, long(count.into())])?, long(i64::from(count) - 1)])?;
            let partition =
                self.call("div", [scaled, long(range.rows().clamp(1, i64::MAX as u64) as i64)])?;
            let partition = self.id(&mut rows, self.cast(partition, &DataType::Integer)?.expr)?;
            rows.layout = Some(Layout::new(Some(count), Dealing::Column(partition)));
        }
        Ok(rows)
    }

    fn table_function(&mut self, name: &str, arguments: &[Expression]) -> Result<Rows> {
        if let Some(rows) = self.sql_table_call(name, arguments)? {
            return Ok(rows);
        }
        if name.eq_ignore_ascii_case("range") {
            // Any number will do, and so will a text that is one.
            let whole = |argument: &Expression| {
                self.whole(&Expression::cast(argument.clone(), DataType::Long, CastMode::Session))
            };
            let numbers = arguments.iter().map(whole).collect::<Result<Option<Vec<_>>>>()?;
            return match numbers.as_deref() {
                Some(&[end]) => self.range(0, end, 1, None),
                Some(&[start, end]) => self.range(start, end, 1, None),
                Some(&[start, end, step]) => self.range(start, end, step, None),
                Some(&[start, end, step, partitions]) => {
                    self.range(start, end, step, partitions.try_into().ok())
                }
                _ => Err(Fault::new(
                    "WRONG_NUM_ARGS.WITHOUT_SUGGESTION",
                    "42605",
                    "`range` takes one to four whole numbers",
                )),
            };
        }
        let rows = one_row()?;
        let columns =
            self.generated(&Expression::call(name, arguments.to_vec()), false, Names::of(&rows.scope))?;
        let columns = columns.ok_or_else(|| {
            let message = format!("`{name}` is no function that gives a table, as range and explode are");
            Fault::new("UNRESOLVABLE_TABLE_VALUED_FUNCTION", "42883", message)
                .with("name", format!("`{name}`"))
        })?;
        self.project(rows, columns)
    }

    fn inline_table(&mut self, written: &[Vec<Expression>]) -> Result<Rows> {
        let width = written.first().map_or(0, Vec::len);
        let mut columns: Vec<(String, Vec<Typed>)> =
            (1..=width).map(|at| (format!("col{at}"), Vec::new())).collect();
        for (at, row) in written.iter().enumerate() {
            if row.len() != width {
                let message =
                    format!("row {} of VALUES has {} columns, and the first has {width}", at + 1, row.len());
                return Err(Fault::new("INVALID_INLINE_TABLE.NUM_COLUMNS_MISMATCH", "42000", message));
            }
            for (cell, (_, column)) in row.iter().zip(&mut columns) {
                column.push(self.value(cell, Names::of(&Scope::default()))?.typed);
            }
        }
        if columns.iter().flat_map(|(_, cells)| cells).any(|cell| crate::lower::has_subquery(&cell.expr)) {
            let name = "UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY.SCALAR_SUBQUERY_IN_VALUES";
            return Err(Fault::new(
                name,
                "0A000",
                "VALUES cannot have a subquery; write the row as a SELECT",
            ));
        }
        self.constants(columns)
    }

    /// A table of these columns, each in the type that its values have in common.
    pub(super) fn constants(&self, columns: Vec<(String, Vec<Typed>)>) -> Result<Rows> {
        let (mut fields, mut arrays) = (Vec::new(), Vec::new());
        for (name, cells) in columns {
            let types: Vec<DataType> = cells.iter().map(|cell| cell.data_type.clone()).collect();
            let common = functions::common_type(&types, self.session).ok_or_else(|| {
                let message = format!("the values of `{name}` have no type in common");
                Fault::new("INVALID_INLINE_TABLE.INCOMPATIBLE_TYPES_IN_INLINE_TABLE", "42000", message)
            })?;
            let nullable = cells.iter().any(|cell| cell.nullable);
            let values =
                cells.into_iter().map(|cell| Ok(functions::evaluate(&self.cast(cell, &common)?.expr)?));
            let array = match values.collect::<Result<Vec<_>>>()? {
                none if none.is_empty() => new_empty_array(&arrow_type(&common)),
                values => ScalarValue::iter_to_array(values)?,
            };
            arrays.push((format!("c{}", arrays.len()), array, true));
            fields.push(Field::new(name, common, nullable));
        }
        Ok(memory_scan(VALUES_SCAN, RecordBatch::try_from_iter_with_nullable(arrays)?, &fields)?)
    }

    /// Runs a query now, and gives its rows as constants; `None` if there are more than `most`.
    pub(super) fn fetch(&self, mut rows: Rows, most: usize) -> Result<Option<Vec<Vec<Typed>>>> {
        rows.limit(0, Some(most + 1), &self.session.conf)?;
        let columns: Vec<Value> = rows.scope.columns.iter().map(Value::of).collect();
        let mut found = Vec::new();
        for batch in self.catalog.rows(rows.result(&self.session.conf)?)? {
            for row in 0..batch.num_rows() {
                let cells = batch.columns().iter().zip(&columns).map(|(array, column)| {
                    let value = ScalarValue::try_from_array(array, row)?
                        .cast_to(&arrow_type(&column.typed.data_type))?;
                    Ok(Typed { expr: datafusion::logical_expr::lit(value), ..column.typed.clone() })
                });
                found.push(cells.collect::<Result<Vec<_>>>()?);
            }
        }
        Ok((found.len() <= most).then_some(found))
    }
}
