//! Values that the driver needs for a statement: those of variables, parameters and defaults.

use crate::catalog::Names;
use crate::context::StatementContext;
use crate::errors::{internal, of_engine};
use arrow::array::{Array, ArrayRef, RecordBatch};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::lit;
use firesteel_spark_functions as functions;
use firesteel_spark_functions::{Session, Typed, arrow_type};
use firesteel_spark_plans::{Evaluation, evaluation};
use firesteel_spark_tree::{
    CastMode, Condition, DataType, Expression, Field, Literal, Node, Relation, quote_text,
};

impl StatementContext<'_> {
    pub fn evaluation(&self, expression: &Expression) -> Result<Evaluation, Condition> {
        evaluation(std::slice::from_ref(expression), &Names::of(self), &self.functions)
    }

    /// Runs a query if the expression needs one.
    pub fn value_of(&self, expression: &Expression) -> Result<Typed, Condition> {
        let query =
            Node::Project { input: Box::new(Node::OneRow.into()), expressions: vec![expression.clone()] };
        let (_, rows) = self.first_rows(&query.into())?;
        rows.into_iter().flatten().next().map_or_else(|| null_of(&DataType::Null), Ok)
    }

    /// How many columns a query has, and up to two of its rows.
    pub fn first_rows(&self, query: &Relation) -> Result<(usize, Vec<Vec<Typed>>), Condition> {
        if let Node::Project { input, expressions } = &query.node
            && input.node == Node::OneRow
            && let Evaluation::Constants(values) = evaluation(expressions, &Names::of(self), &self.functions)?
        {
            return Ok((values.len(), vec![values.into_iter().map(evaluated).collect::<Result<_, _>>()?]));
        }
        let query = self.resolve(query)?;
        let (fields, mut rows) = (query.fields(), Vec::new());
        for batch in self.run(self.query(query.plan()?))? {
            let batch = batch?;
            for row in 0..batch.num_rows().min(2) {
                rows.push(row_of(&batch, row, &fields)?);
            }
            if rows.len() > 1 {
                break;
            }
        }
        Ok((fields.len(), rows))
    }
}

pub fn row_of(batch: &RecordBatch, row: usize, fields: &[Field]) -> Result<Vec<Typed>, Condition> {
    let types = fields.iter().map(|field| field.clone().with_collation_in_type().data_type);
    batch.columns().iter().zip(types).map(|(column, data_type)| cell(column, row, &data_type)).collect()
}

fn cell(column: &ArrayRef, row: usize, data_type: &DataType) -> Result<Typed, Condition> {
    let one = crate::batches::fit(&column.slice(row, 1), &arrow_type(data_type));
    let value = ScalarValue::try_from_array(&one.map_err(|error| internal(error.to_string()))?, 0);
    Ok(Typed {
        expr: lit(value.map_err(|error| of_engine(&error))?),
        data_type: data_type.clone(),
        nullable: true,
    })
}

fn scalar(value: &Typed) -> Result<ScalarValue, Condition> {
    functions::evaluate(&value.expr).map_err(|error| of_engine(&error))
}

pub fn evaluated(value: Typed) -> Result<Typed, Condition> {
    cell(&scalar(&value)?.to_array().map_err(|error| of_engine(&error))?, 0, &value.data_type)
}

pub fn converted(value: Typed, to: &DataType, mode: CastMode, session: &Session) -> Result<Typed, Condition> {
    evaluated(functions::cast(value, to, mode, session)?)
}

pub fn null_of(data_type: &DataType) -> Result<Typed, Condition> {
    functions::literal(&Literal::Null(data_type.clone()))
}

/// A constant as `CAST(… AS STRING)` writes it.
pub fn text_of(value: Typed, session: &Session) -> Result<Option<String>, Condition> {
    let text = scalar(&functions::cast(value, &DataType::String, CastMode::Ansi, session)?)?;
    Ok(text.try_as_str().flatten().map(str::to_owned))
}

/// A constant, to go into a tree.
pub fn literal_of(value: &Typed) -> Result<Literal, Condition> {
    use {DataType as T, ScalarValue as S};
    let each = |values: &ArrayRef, data_type: &DataType| {
        (0..values.len()).map(|at| literal_of(&cell(values, at, data_type)?)).collect::<Result<Vec<_>, _>>()
    };
    Ok(match (scalar(value)?, value.data_type.clone()) {
        (null, data_type) if null.is_null() => Literal::Null(data_type),
        (S::Boolean(Some(value)), _) => Literal::Boolean(value),
        (S::Int8(Some(value)), _) => Literal::Byte(value),
        (S::Int16(Some(value)), _) => Literal::Short(value),
        (S::Int32(Some(value)), _) => Literal::Integer(value),
        (S::Int64(Some(value)), _) => Literal::Long(value),
        (S::Float32(Some(value)), _) => Literal::Float(value),
        (S::Float64(Some(value)), _) => Literal::Double(value),
        (S::Decimal128(Some(unscaled), precision, scale), _) => {
            Literal::Decimal { unscaled, precision, scale }
        }
        (S::Utf8(Some(text)) | S::Utf8View(Some(text)), _) => Literal::String(text),
        (S::Binary(Some(bytes)), _) => Literal::Binary(bytes),
        (S::Date32(Some(days)), _) => Literal::Date(days),
        (S::Time64Nanosecond(Some(nanos)), T::Time { precision }) => Literal::Time { nanos, precision },
        (S::TimestampMicrosecond(Some(micros), _), T::Timestamp) => Literal::Timestamp(micros),
        (S::TimestampMicrosecond(Some(micros), _), _) => Literal::TimestampNtz(micros),
        (S::IntervalYearMonth(Some(months)), T::YearMonthInterval { from, to }) => {
            Literal::YearMonthInterval { months, from, to }
        }
        (S::DurationMicrosecond(Some(micros)), T::DayTimeInterval { from, to }) => {
            Literal::DayTimeInterval { micros, from, to }
        }
        (S::IntervalMonthDayNano(Some(span)), _) => Literal::CalendarInterval {
            months: span.months,
            days: span.days,
            micros: span.nanoseconds / 1_000,
        },
        (S::List(list), T::Array { element, .. }) => {
            Literal::Array { values: each(&list.value(0), &element)?, element: *element }
        }
        (S::Map(map), T::Map { key, value, .. }) => {
            let pairs = map.value(0);
            let entries =
                each(pairs.column(0), &key)?.into_iter().zip(each(pairs.column(1), &value)?).collect();
            Literal::Map { key: *key, value: *value, entries }
        }
        (S::Struct(row), T::Struct(fields)) => {
            let values = row
                .columns()
                .iter()
                .zip(&fields)
                .map(|(column, field)| literal_of(&cell(column, 0, &field.data_type)?));
            Literal::Struct { values: values.collect::<Result<_, _>>()?, data_type: T::Struct(fields) }
        }
        (_, other) => return Err(Condition::unsupported(format!("a parameter of the type {}", other.sql()))),
    })
}

/// A constant as Spark writes it in the name of a column.
pub fn literal_sql(value: &Typed) -> String {
    let text = text_of(value.clone(), &Session::default()).ok().flatten();
    let null = || match &value.data_type {
        DataType::Null => "NULL".to_owned(),
        other => format!("CAST(NULL AS {})", other.sql()),
    };
    text.map_or_else(null, |text| match value.data_type {
        DataType::String => quote_text(&text),
        DataType::Byte => text + "Y",
        DataType::Short => text + "S",
        DataType::Long => text + "L",
        DataType::Double => text + "D",
        DataType::Decimal { .. } => text + "BD",
        DataType::Date | DataType::Timestamp | DataType::TimestampNtz => {
            format!("{} '{text}'", value.data_type.sql())
        }
        _ => text,
    })
}

/// Runs `attempt` with the query. Where the word `DEFAULT` is no column's name, it stands for what `default` gives for that position
/// and alias.
pub fn with_defaults<T>(
    query: &Relation,
    default: impl Fn(usize, Option<&str>) -> Result<Expression, Condition>,
    attempt: impl Fn(&Relation) -> Result<T, Condition>,
) -> Result<T, Condition> {
    let is_of_default = |error: &Condition| {
        error.name.starts_with("UNRESOLVED_COLUMN")
            && error.parameters.get("objectName").is_some_and(|name| name.eq_ignore_ascii_case("`default`"))
    };
    match attempt(query) {
        Err(error) if is_of_default(&error) => {}
        outcome => return outcome,
    }
    let mut query = query.clone();
    for row in top_rows(&mut query) {
        // Behind a star the position is not known.
        for (at, item) in
            row.iter_mut().take_while(|item| !matches!(item, Expression::Star { .. })).enumerate()
        {
            let (value, alias) = match item {
                Expression::Alias { child, names, .. } => (child.as_mut(), names.first().map(String::as_str)),
                value => (value, None),
            };
            if matches!(value, Expression::Column { parts, .. } if parts.join(".").eq_ignore_ascii_case("default"))
            {
                *value = default(at, alias)?;
            }
        }
    }
    attempt(&query).map_err(|error| match is_of_default(&error) {
        true => Condition::new(
            "DEFAULT_PLACEMENT_INVALID",
            "42608",
            "DEFAULT stands for a whole value, not inside an expression",
        ),
        false => error,
    })
}

/// The lists of expressions that make a query's result.
fn top_rows(query: &mut Relation) -> Vec<&mut Vec<Expression>> {
    match &mut query.node {
        Node::Values(rows) => rows.iter_mut().collect(),
        Node::Project { expressions, .. } => vec![expressions],
        Node::With { input, .. }
        | Node::Alias { input, .. }
        | Node::Limit { input, .. }
        | Node::Offset { input, .. }
        | Node::Sort { input, .. } => top_rows(input),
        _ => Vec::new(),
    }
}
