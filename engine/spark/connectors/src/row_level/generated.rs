//! The values of generated and identity columns. `columns` are always as stored, with their metadata.

use super::rewrite::Rewrite;
use super::trees::{self, call, cast, named};
use firesteel_lake::definition::index_of;
use firesteel_spark_lakes::lake::RowCheck;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::errors::ANALYSIS;
use firesteel_spark_session::tables::loosened;
use firesteel_spark_tree::{Condition, DataType, Expression, Field, Generation, Identity};

/// Each generated column, with its expression over the other columns.
pub fn expressions<'c>(
    cx: &StatementContext<'_>,
    columns: &'c [Field],
) -> Result<Vec<(&'c Field, Expression)>, Condition> {
    let mut found = Vec::new();
    for column in columns {
        if let Some(Generation::Expression(sql)) = column.generation() {
            found.push((column, cast(cx.parse_sql(&sql)?, &loosened(&column.data_type))));
        }
    }
    Ok(found)
}

/// A value that a statement gives has to be the generated one.
pub fn checks(cx: &StatementContext<'_>, columns: &[Field]) -> Result<Vec<RowCheck<Expression>>, Condition> {
    let check = |(column, value): (&Field, Expression)| RowCheck {
        holds: call("<=>", [Expression::column(&column.name), value]),
        error: differs(column),
    };
    Ok(expressions(cx, columns)?.into_iter().map(check).collect())
}

fn differs(column: &Field) -> Condition {
    let message = format!("a row's `{}` differs from its generated value; leave the column out", column.name);
    Condition::new("DELTA_VIOLATE_CONSTRAINT_WITH_VALUES", "23001", message)
}

/// A NULL that a statement gives is checked at once, because [`in_place_of_nulls`] would fill it.
/// `unassigned` has the value of a column for which the statement gives none.
pub fn with_checked_nulls(
    cx: &StatementContext<'_>,
    columns: &[Field],
    given: Vec<Option<Expression>>,
    unassigned: impl Fn(&Field) -> Expression,
) -> Result<Vec<Option<Expression>>, Condition> {
    let new_value = |name: &str| {
        let at = index_of(columns, name)?;
        Some(given[at].clone().unwrap_or_else(|| unassigned(&columns[at])))
    };

    let mut values = given.clone();
    for (column, mut generated) in expressions(cx, columns)? {
        let Some(Some(value)) = index_of(columns, &column.name).map(|at| &mut values[at]) else { continue };
        trees::replace_columns(&mut generated, &new_value);
        let failure = call("when", [call("isnotnull", [generated]), trees::failed_check(&differs(column))]);
        *value = call("coalesce", [value.clone(), failure]);
    }
    Ok(values)
}

/// For `UPDATE` and `MERGE`, which leave NULL where a value is to be generated.
pub fn in_place_of_nulls(cx: &StatementContext<'_>, columns: &[Field]) -> Result<Vec<Expression>, Condition> {
    let fill = |(column, value): (&Field, Expression)| {
        named(call("coalesce", [Expression::column(&column.name), value]), &column.name)
    };
    Ok(expressions(cx, columns)?.into_iter().map(fill).collect())
}

/// The named values of the columns that the `given` ones of an insert lack.
pub fn missing_values(
    cx: &StatementContext<'_>,
    columns: &[Field],
    given: &[Field],
) -> Result<Vec<Expression>, Condition> {
    let is_missing = |column: &Field| index_of(given, &column.name).is_none();
    let mut values = expressions(cx, columns)?;
    values.retain(|(column, _)| is_missing(column));
    for column in columns {
        match column.identity() {
            Some(identity) if is_missing(column) => values.push((column, next_ids(cx, &identity)?)),
            _ => check_insertable(column)?,
        }
    }
    Ok(values.into_iter().map(|(column, value)| named(value, &column.name)).collect())
}

/// The next values of the sequence, one for each row and without gaps. So a count gives the high water mark.
pub fn next_ids(cx: &StatementContext<'_>, identity: &Identity) -> Result<Expression, Condition> {
    let first = identity.next_value().ok_or_else(exhausted)?;
    let index = cx.parse_sql("row_number() OVER (ORDER BY monotonically_increasing_id()) - 1")?;
    Ok(call("+", [trees::number(first), call("*", [index, trees::number(identity.step)])]))
}

/// Raises the high water marks of the named identity columns by so many rows.
pub fn advance(columns: &mut [Field], names: &[String], rows: u64) -> Result<(), Condition> {
    for column in columns.iter_mut().filter(|column| names.contains(&column.name)) {
        if let Some(identity) = column.identity() {
            let advanced = identity.advanced(rows).ok_or_else(exhausted)?;
            *column = column.clone().with_generation(&Generation::Identity(advanced));
        }
    }
    Ok(())
}

/// Raises the high water marks to those in `other`, so that no value is generated twice.
pub fn keep_high_water_marks(columns: &mut [Field], other: &[Field]) {
    for column in columns {
        let theirs = index_of(other, &column.name).and_then(|index| other[index].identity());
        if let (Some(own), Some(theirs)) = (column.identity(), theirs) {
            let marks = own.high_water_mark.into_iter().chain(theirs.high_water_mark);
            let high_water_mark = if own.step > 0 { marks.max() } else { marks.min() };
            *column =
                column.clone().with_generation(&Generation::Identity(Identity { high_water_mark, ..own }));
        }
    }
}

fn exhausted() -> Condition {
    Condition::new("ARITHMETIC_OVERFLOW", "22003", "an identity column has run out of BIGINT values")
}

pub fn check_insertable(column: &Field) -> Result<(), Condition> {
    if column.identity().is_none_or(|identity| identity.allows_insert) {
        return Ok(());
    }
    let message = format!("`{}` is GENERATED ALWAYS AS IDENTITY; leave the column out", column.name);
    Err(Condition::new("DELTA_IDENTITY_COLUMNS_EXPLICIT_INSERT_NOT_SUPPORTED", "42808", message))
}

/// Completes the values of an update, of which `None` keeps the old one.
pub fn for_update(
    cx: &StatementContext<'_>,
    rewrite: &Rewrite<'_>,
    values: Vec<Option<Expression>>,
) -> Result<Vec<Option<Expression>>, Condition> {
    let columns = rewrite.target_files.stored_columns();
    let mut values = with_checked_nulls(cx, &columns, values, |column| rewrite.old(&column.name))?;
    for (column, value) in columns.iter().zip(&mut values) {
        match (column.generation(), &value) {
            (Some(Generation::Expression(_)), None) => {
                *value = Some(trees::null(&loosened(&column.data_type)))
            }
            (Some(Generation::Identity(_)), Some(_)) => {
                let message = format!("the identity column `{}` cannot be updated", column.name);
                return Err(Condition::new("DELTA_IDENTITY_COLUMNS_UPDATE_NOT_SUPPORTED", "42808", message));
            }
            _ => {}
        }
    }
    Ok(values)
}

/// What Delta asks of the columns of a new or altered table.
pub fn check_definitions(
    cx: &StatementContext<'_>,
    columns: &[Field],
    partition_by: &[String],
) -> Result<(), Condition> {
    let plain = Vec::from_iter(columns.iter().filter(|column| column.generation().is_none()).cloned());
    for column in columns {
        let refusal = |name: &str, why: &str| {
            Condition::new(
                format!("DELTA_{name}"),
                "42621",
                format!("the generated column `{}` {why}", column.name),
            )
            .raised_as(ANALYSIS)
        };
        match column.generation() {
            Some(Generation::Expression(sql)) => {
                // A filter takes no aggregate, window or generator.
                let value = cx.parse_sql(&sql)?;
                let rows = trees::filter(trees::without_rows(plain.clone()), call("isnull", [value.clone()]));
                let rows = cx.resolve(&trees::project(rows, vec![value])).map_err(|error| {
                    let why = format!("is computed from other, plain columns of its row. {}", error.message);
                    refusal("INVALID_GENERATED_COLUMN_REFERENCES", &why)
                })?;

                let found = rows.fields().remove(0).data_type;
                if found.simple_string() != column.data_type.clone().without_lengths().simple_string() {
                    let why = format!("has an expression of the type {}; cast that", found.sql());
                    return Err(refusal("GENERATED_COLUMNS_EXPR_TYPE_MISMATCH", &why));
                }
                if rows.nondeterministic_expressions()? > 0 {
                    return Err(refusal(
                        "NON_DETERMINISTIC_EXPRESSION_IN_GENERATED_COLUMN",
                        "has to be deterministic",
                    ));
                }
            }
            Some(Generation::Identity(_)) if column.data_type != DataType::Long => {
                let error = refusal("IDENTITY_COLUMNS_UNSUPPORTED_DATA_TYPE", "has to be a BIGINT");
                return Err(error.raised_as("java.lang.UnsupportedOperationException"));
            }
            Some(Generation::Identity(Identity { step: 0, .. })) => {
                return Err(refusal("IDENTITY_COLUMNS_ILLEGAL_STEP", "needs another step than 0"));
            }
            Some(Generation::Identity(_)) if partition_by.contains(&column.name) => {
                return Err(refusal(
                    "IDENTITY_COLUMNS_PARTITION_NOT_SUPPORTED",
                    "cannot partition its table",
                ));
            }
            _ => {}
        }
    }
    Ok(())
}
