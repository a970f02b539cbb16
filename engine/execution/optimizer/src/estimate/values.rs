//! What is known or guessed of a column's values.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::{ColumnStatistics, DFSchema, ScalarValue};
use datafusion::logical_expr::{Cast, Expr, ExprSchemable, TryCast};

/// Text of one character is a flag, of which there are few.
const FLAGS: f64 = 3.0;
const LARGE_BYTES_MIN: f64 = 256.0;
/// The share by which the rows may be off that are extrapolated from some of the files.
const SAMPLED_ROWS_TOLERANCE: f64 = 0.1;

#[derive(Debug, Clone, Copy)]
pub struct Values {
    /// The different values that rows draw from. Only a condition on the column itself makes them fewer.
    pub domain: f64,
    /// Those that are left in the rows.
    pub distinct: f64,
    /// Whether `domain` rests on more than the number of rows.
    pub is_counted: bool,
    /// The least and the greatest, of numbers and times.
    pub range: Option<(f64, f64)>,
    /// Whether no value lies outside the range. That of a sample of the files is good for estimates alone.
    pub is_range_proven: bool,
    pub is_whole: bool,
    /// Whether its table seems to have each value once.
    pub is_unique: bool,
    /// The share of rows that have NULL.
    pub nulls: f64,
    /// The rows of the table that it comes from. Columns that agree in it count as of one table.
    pub table_rows: f64,
    /// Those of them that are left.
    pub kept_rows: f64,
    /// The average size of values such as documents, of which the type says nothing. Otherwise 0.
    pub large_bytes: f64,
}

impl Values {
    pub fn unknown(rows: f64) -> Self {
        Self {
            domain: rows,
            distinct: rows,
            is_counted: false,
            range: None,
            is_range_proven: false,
            is_whole: false,
            is_unique: false,
            nulls: 0.05,
            large_bytes: 0.0,
            table_rows: rows,
            kept_rows: rows,
        }
    }

    pub fn of(known: &ColumnStatistics, data_type: &DataType, rows: f64) -> Self {
        let bounds = known.min_value.get_value().zip(known.max_value.get_value());
        let mut values = Self::unknown(rows);
        values.range =
            bounds.and_then(|(min, max)| number(min).zip(number(max))).filter(|(min, max)| min <= max);
        values.is_whole = data_type.is_integer() || *data_type == DataType::Date32;
        values.is_range_proven =
            [&known.min_value, &known.max_value].iter().all(|bound| bound.is_exact() == Some(true));
        let tolerance = if values.is_range_proven { 0.0 } else { SAMPLED_ROWS_TOLERANCE };
        values.is_unique = values.span().is_some_and(|span| (span - rows).abs() <= rows * tolerance);
        let bytes = known.byte_size.get_value().map(|bytes| *bytes as f64 / rows);
        values.large_bytes = bytes.filter(|bytes| *bytes >= LARGE_BYTES_MIN).unwrap_or(0.0);
        if let Some(nulls) = known.null_count.get_value() {
            values.nulls = (*nulls as f64 / rows).min(1.0);
        }
        let is_flag = |value: &ScalarValue| value.try_as_str().flatten().is_some_and(|text| text.len() == 1);
        let counted = match (bounds, data_type) {
            (Some((min, max)), _) if min == max => Some(1.0),
            (Some((min, max)), _) if is_flag(min) && is_flag(max) => Some(FLAGS),
            (_, DataType::Boolean) => Some(2.0),
            _ => values.span(),
        };
        match known.distinct_count.get_value().map(|count| *count as f64).or(counted) {
            Some(count) => values.with_domain(count),
            None => values,
        }
    }

    /// Of an expression over `rows` rows with these columns.
    pub fn of_expression(expr: &Expr, schema: &DFSchema, columns: &[Self], rows: f64) -> Self {
        let of = |column| schema.maybe_index_of_column(column).and_then(|at| columns.get(at)).copied();
        match expr {
            Expr::Column(column) => of(column).unwrap_or(Self::unknown(rows)),
            Expr::Alias(alias) => Self::of_expression(&alias.expr, schema, columns, rows),
            Expr::Literal(value, _) => Self {
                range: number(value).map(|value| (value, value)),
                is_range_proven: true,
                ..Self::unknown(1.0).with_domain(1.0)
            },
            Expr::Cast(Cast { expr, field }) | Expr::TryCast(TryCast { expr, field }) => {
                let values = Self::of_expression(expr, schema, columns, rows);
                let is_number = expr.get_type(schema).is_ok_and(|from| from.is_numeric());
                Self { range: values.range.filter(|_| is_number && field.data_type().is_numeric()), ..values }
            }
            // A function has no more values than its arguments.
            _ => match expr.column_refs().into_iter().map(of).collect::<Vec<_>>().as_slice() {
                [Some(values)] => Self { range: None, is_unique: false, ..*values },
                _ => Self::unknown(rows),
            },
        }
    }

    /// How many whole numbers its range has.
    pub fn span(&self) -> Option<f64> {
        self.range.filter(|_| self.is_whole).map(|(min, max)| max - min + 1.0)
    }

    /// With at most so many different values.
    pub fn with_domain(self, count: f64) -> Self {
        let count = count.max(1.0);
        Self { domain: self.domain.min(count), distinct: self.distinct.min(count), is_counted: true, ..self }
    }

    pub fn among(self, rows: f64) -> Self {
        Self { distinct: self.distinct.min(rows), kept_rows: self.kept_rows.min(rows), ..self }
    }

    /// In the rows where it equals the other.
    pub fn equal_to(self, other: Self) -> Self {
        let may_narrow = other.is_range_proven || !self.is_range_proven;
        let shared =
            self.range.zip(other.range.filter(|_| may_narrow)).map(|(a, b)| (a.0.max(b.0), a.1.min(b.1)));
        Self {
            domain: self.domain.min(other.domain),
            distinct: self.distinct.min(other.distinct),
            range: shared.filter(|(min, max)| min <= max).or(self.range),
            is_unique: self.is_unique && other.is_unique,
            nulls: 0.0,
            ..self
        }
    }

    /// In a union with the other.
    pub fn beside(self, other: Self) -> Self {
        let both = Self {
            large_bytes: self.large_bytes.max(other.large_bytes),
            domain: self.domain + other.domain,
            distinct: self.distinct + other.distinct,
            is_counted: self.is_counted && other.is_counted,
            range: self.range.zip(other.range).map(|(a, b)| (a.0.min(b.0), a.1.max(b.1))),
            is_range_proven: self.is_range_proven && other.is_range_proven,
            is_whole: self.is_whole && other.is_whole,
            is_unique: false,
            nulls: (self.nulls + other.nulls) / 2.0,
            table_rows: self.table_rows + other.table_rows,
            kept_rows: self.kept_rows + other.kept_rows,
        };
        both.span().map_or(both, |span| both.with_domain(span))
    }
}

/// How many different combinations of these columns' values there may be. Those of one table have no more than it has rows.
pub fn combinations(columns: &[Values]) -> f64 {
    let mut columns = columns.to_vec();
    columns.sort_by(|a, b| a.table_rows.total_cmp(&b.table_rows));
    let of_table = |columns: &[Values]| {
        let rows = columns.iter().map(|column| column.kept_rows).fold(1.0, f64::max);
        columns.iter().map(|column| column.distinct).product::<f64>().min(rows)
    };
    columns.chunk_by(|a, b| a.table_rows == b.table_rows).map(of_table).product()
}

/// A value's place among those of its type.
pub fn number(value: &ScalarValue) -> Option<f64> {
    use ScalarValue as V;
    let number = match value {
        V::Int8(value) => f64::from((*value)?),
        V::Int16(value) => f64::from((*value)?),
        V::Int32(value) | V::Date32(value) => f64::from((*value)?),
        V::UInt8(value) => f64::from((*value)?),
        V::UInt16(value) => f64::from((*value)?),
        V::UInt32(value) => f64::from((*value)?),
        V::UInt64(value) => (*value)? as f64,
        V::Float32(value) => f64::from((*value)?),
        V::Float64(value) => (*value)?,
        V::Decimal128(value, _, scale) => (*value)? as f64 / 10f64.powi((*scale).into()),
        V::Int64(value)
        | V::Date64(value)
        | V::TimestampSecond(value, _)
        | V::TimestampMillisecond(value, _)
        | V::TimestampMicrosecond(value, _)
        | V::TimestampNanosecond(value, _) => (*value)? as f64,
        _ => return None,
    };
    // Differences of larger ones are not finite.
    (number.abs() < 1e300).then_some(number)
}

/// What a value takes in a batch.
pub fn bytes_of(data_type: &DataType) -> f64 {
    match data_type {
        DataType::Boolean => 1.0,
        nested if nested.is_nested() => 100.0,
        other => other.primitive_width().map_or(28.0, |width| width as f64),
    }
}
