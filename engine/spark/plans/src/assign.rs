//! Store assignment: how a query's values become those of a table's columns.

use crate::expression::{Value, int, text};
use crate::faults::{Fault, Result, quoted};
use crate::resolve::Resolver;
use crate::scope::{new_id, same_name};
use crate::{Resolved, ResolverContext, Rows};
use firesteel_spark_functions::{self as functions, Argument, Session, Typed, is_integral, is_number};
use firesteel_spark_tree::{CastMode, Condition, DataType, Field};
use std::sync::Arc;

/// `spark.sql.storeAssignmentPolicy`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorePolicy {
    Ansi,
    Legacy,
    Strict,
}

impl StorePolicy {
    pub fn of(session: &Session) -> Self {
        let is = |policy| session.conf.is("spark.sql.storeAssignmentPolicy", policy);
        if is("LEGACY") {
            Self::Legacy
        } else if is("STRICT") {
            Self::Strict
        } else {
            Self::Ansi
        }
    }

    pub fn cast_mode(self) -> CastMode {
        if self == Self::Legacy { CastMode::Legacy } else { CastMode::Ansi }
    }

    /// For types without parts.
    fn allows(self, from: &DataType, to: &DataType) -> bool {
        use DataType as T;
        let is_datetime = |t: &T| matches!(t, T::Date | T::Timestamp | T::TimestampNtz);
        match (self, from, to) {
            (_, T::Array { .. } | T::Map { .. } | T::Struct(_), _) if self != Self::Legacy => false,
            (Self::Legacy, ..) | (_, T::UserDefined(_), _) | (_, _, T::UserDefined(_)) => true,
            (Self::Ansi, from, to) if is_number(from) && is_number(to) => true,
            (Self::Ansi, from, to) if is_datetime(from) && is_datetime(to) => true,
            (Self::Ansi, T::Time { .. }, T::Time { .. }) => true,
            (Self::Ansi, T::DayTimeInterval { to: from, .. }, T::DayTimeInterval { to, .. })
            | (Self::Ansi, T::YearMonthInterval { to: from, .. }, T::YearMonthInterval { to, .. }) => {
                from <= to
            }
            _ => can_up_cast(from, to),
        }
    }
}

/// Whether Spark counts the cast as one that loses nothing.
pub fn can_up_cast(from: &DataType, to: &DataType) -> bool {
    use DataType as T;
    let rank = |t: &T| {
        [T::Byte, T::Short, T::Integer, T::Long, T::Float, T::Double].iter().position(|known| known == t)
    };
    // The digits before and behind the point.
    let digits = |t: &T| match t {
        T::Decimal { precision, scale } => Some((i16::from(*precision) - i16::from(*scale), *scale)),
        _ => Some((*[3, 5, 10, 20].get(rank(t)?)?, 0)),
    };
    match (from, to) {
        _ if from == to => true,
        (T::Null, _) => true,
        (T::Array { element: from, .. }, T::Array { element: to, .. }) => can_up_cast(from, to),
        (T::Map { key: from_key, value: from, .. }, T::Map { key, value, .. }) => {
            can_up_cast(from_key, key) && can_up_cast(from, value)
        }
        (T::Struct(from), T::Struct(to)) => {
            from.len() == to.len()
                && from.iter().zip(to).all(|(from, to)| can_up_cast(&from.data_type, &to.data_type))
        }
        (T::Array { .. } | T::Map { .. } | T::Struct(_), _) => false,
        (_, T::String | T::Collated(_) | T::Char(_) | T::VarChar(_)) => true,
        (T::Date | T::Timestamp | T::TimestampNtz, T::Timestamp | T::TimestampNtz) => true,
        (T::DayTimeInterval { .. }, T::DayTimeInterval { .. }) => true,
        (T::YearMonthInterval { .. }, T::YearMonthInterval { .. }) => true,
        (_, T::Decimal { .. }) => {
            digits(from).zip(digits(to)).is_some_and(|(from, to)| from.0 <= to.0 && from.1 <= to.1)
        }
        (T::Decimal { .. }, _) if is_integral(to) => {
            digits(from).zip(digits(to)).is_some_and(|(from, to)| from.0 < to.0.min(19) && from.1 <= 0)
        }
        _ => rank(from).zip(rank(to)).is_some_and(|(from, to)| from < to),
    }
}

/// A table's columns, and how values get into them.
#[derive(Debug, Clone, Copy)]
pub struct Assignment<'a> {
    pub table: &'a str,
    pub columns: &'a [Field],
    /// Whether the fields of structs are matched by name, not by position.
    pub by_name: bool,
    /// Whether the policy `ANSI` takes all that `CAST` does, as in Delta Lake.
    pub casts_any_type: bool,
}

impl Resolved {
    /// The rows as the table stores them. They have a column for each of its own, in its order.
    pub fn assigned(
        self,
        assignment: Assignment<'_>,
        context: &dyn ResolverContext,
        session: &Session,
    ) -> std::result::Result<Self, Condition> {
        let has_lengths = !session.conf.flag("spark.sql.legacy.charVarcharAsString", false);
        let checks_nulls = session.conf.flag("spark.sql.fileSource.insert.enforceNotNull", false);
        let rules = Rules {
            assignment,
            policy: StorePolicy::of(session),
            pads: has_lengths,
            checks_lengths: has_lengths,
            checks_nulls,
        };
        Ok(Self { rows: Resolver::new(context, session).assign(self.rows, &rules)?, ..self })
    }
}

impl Rows {
    /// A table's rows with their `CHAR`s padded: other programs may have written its files.
    pub fn padded(
        self,
        declared: &[Field],
        context: &dyn ResolverContext,
        session: &Session,
    ) -> std::result::Result<Self, Condition> {
        let pads = session.conf.flag("spark.sql.readSideCharPadding", true)
            && !session.conf.flag("spark.sql.legacy.charVarcharAsString", false);
        if !pads || !declared.iter().any(|field| field.data_type.contains(&is_char)) {
            return Ok(self);
        }
        let declared = Vec::from_iter(declared.iter().cloned().map(Field::with_collation_in_type));
        let mut rows = Resolver::new(context, session).assign(self, &Rules::padding(&declared))?;
        rows.scope.dropped.clear();
        Ok(rows)
    }
}

fn is_char(data_type: &DataType) -> bool {
    matches!(data_type, DataType::Char(_))
}

struct Rules<'a> {
    assignment: Assignment<'a>,
    policy: StorePolicy,
    pads: bool,
    checks_lengths: bool,
    checks_nulls: bool,
}

impl<'a> Rules<'a> {
    fn padding(columns: &'a [Field]) -> Self {
        let assignment = Assignment { table: "", columns, by_name: false, casts_any_type: false };
        Self {
            assignment,
            policy: StorePolicy::Legacy,
            pads: true,
            checks_lengths: false,
            checks_nulls: false,
        }
    }

    fn allows(&self, from: &DataType, to: &DataType) -> bool {
        (self.assignment.casts_any_type && self.policy == StorePolicy::Ansi) || self.policy.allows(from, to)
    }

    fn incompatible(&self, kind: &str, path: &[&str], why: &str) -> Fault {
        let (table, column) = (quoted([self.assignment.table]), quoted(path));
        let message = format!("the column {column} of {table} cannot be written: {why}");
        Fault::new(&format!("INCOMPATIBLE_DATA_FOR_TABLE.{kind}"), "KD000", message)
            .with("tableName", table)
            .with("colName", column)
    }
}

/// A value in its column's type, and whether it took more than a cast.
type Fitted = (Typed, bool);

impl Resolver<'_> {
    /// The value with the `CHAR`s in it padded to the lengths of `declared`.
    pub fn pad(&self, value: Typed, declared: &DataType) -> Result<Typed> {
        Ok(self.fit(value, declared, &[], &Rules::padding(&[]))?.0)
    }

    fn assign(&self, rows: Rows, rules: &Rules<'_>) -> Result<Rows> {
        let assign = |(column, field): (&Arc<crate::scope::Column>, &Field)| {
            let (value, _) = self.fit_field(column.typed(), field, &[], rules)?;
            Ok(
                match value.expr == column.typed().expr
                    && value.data_type == column.data_type
                    && column.name == field.name
                {
                    true => Value::of(column),
                    false => Value { metadata: column.metadata.clone(), ..Value::named(value, &field.name) },
                },
            )
        };
        let values =
            rows.scope.columns.iter().zip(rules.assignment.columns).map(assign).collect::<Result<_>>()?;
        self.project(rows, values)
    }

    fn fit_field(&self, value: Typed, field: &Field, outer: &[&str], rules: &Rules<'_>) -> Result<Fitted> {
        let path = [outer, &[field.name.as_str()]].concat();
        let fitted = self.fit(value.clone(), &field.data_type, &path, rules)?;
        if field.nullable || !value.nullable || !rules.checks_nulls {
            return Ok(fitted);
        }
        let arguments = vec![self.call("isnull", [value])?, text(&quoted(&path))];
        Ok((
            self.call("when", [functions::helper("require_value", arguments, self.session)?, fitted.0])?,
            true,
        ))
    }

    fn fit(&self, value: Typed, to: &DataType, path: &[&str], rules: &Rules<'_>) -> Result<Fitted> {
        let value = functions::without_collation(value);
        let rebuilt = match (&value.data_type, &to.clone().without_collation()) {
            (DataType::Struct(from), DataType::Struct(fields)) => {
                self.fit_struct(&value, from, fields, path, rules)?
            }
            (DataType::Array { element: from, contains_null }, DataType::Array { element, .. }) => self
                .fit_each("transform", value.clone(), &[(from, *contains_null)], (0, element), path, rules)?,
            (
                DataType::Map { key: from_key, value: from, value_contains_null },
                DataType::Map { key, value: to, .. },
            ) => {
                let parts = [(&**from_key, false), (&**from, *value_contains_null)];
                let values =
                    self.fit_each("transform_values", value.clone(), &parts, (1, to), path, rules)?;
                let map = values.clone().unwrap_or_else(|| value.clone());
                let DataType::Map { value: now, .. } = map.data_type.clone() else { return Ok((map, true)) };
                self.fit_each("transform_keys", map, &[parts[0], (&now, true)], (0, key), path, rules)?
                    .or(values)
            }
            (from, to) if !rules.allows(from, to) => {
                let (from, to) = (format!("\"{}\"", from.sql()), format!("\"{}\"", to.sql()));
                let why = format!("{from} does not safely become {to}; CAST the value");
                return Err(rules
                    .incompatible("CANNOT_SAFELY_CAST", path, &why)
                    .with("srcType", from)
                    .with("targetType", to));
            }
            (_, DataType::Char(length) | DataType::VarChar(length)) => {
                let steps = [("within_length", rules.checks_lengths), ("pad_to", rules.pads && is_char(to))];
                let mut fitted = None;
                for (step, _) in steps.into_iter().filter(|(_, applies)| *applies) {
                    let value = self.cast(fitted.unwrap_or_else(|| value.clone()), &DataType::String)?;
                    let length = int(i32::try_from(*length).unwrap_or(i32::MAX));
                    fitted = Some(functions::helper(step, vec![value, length], self.session)?);
                }
                fitted
            }
            _ => None,
        };
        let is_rebuilt = rebuilt.is_some();
        let to = to.clone().without_lengths();
        Ok((
            functions::cast(rebuilt.unwrap_or(value), &to, rules.policy.cast_mode(), self.session)?,
            is_rebuilt,
        ))
    }

    /// `None` if a cast of the whole struct does the same.
    fn fit_struct(
        &self,
        value: &Typed,
        from: &[Field],
        to: &[Field],
        path: &[&str],
        rules: &Rules<'_>,
    ) -> Result<Option<Typed>> {
        let (mut fields, mut is_rebuilt) = (Vec::new(), false);
        for (at, field) in to.iter().enumerate() {
            let wrong = |kind, why| rules.incompatible(kind, &[path, &[field.name.as_str()]].concat(), why);
            let source = if rules.assignment.by_name {
                let mut named =
                    (0..from.len()).filter(|at| same_name(&from[*at].name, &field.name, self.session));
                match (named.next(), named.next()) {
                    (Some(source), None) => source,
                    (None, _) => {
                        return Err(wrong("CANNOT_FIND_DATA", "the rows have no field of this name"));
                    }
                    _ => {
                        return Err(wrong(
                            "AMBIGUOUS_COLUMN_NAME",
                            "the rows have several fields of this name",
                        ));
                    }
                }
            } else if at < from.len() {
                at
            } else {
                return Err(wrong("STRUCT_MISSING_FIELDS", "the struct in the rows has too few fields"));
            };
            // Inside the CASE below the struct is not NULL.
            let part = Typed {
                nullable: from[source].nullable,
                ..functions::field(value.clone(), source, self.session)?
            };
            let (part, is_changed) = self.fit_field(part, field, path, rules)?;
            is_rebuilt |= is_changed || source != at;
            fields.push((field.name.as_str(), part));
        }
        if from.len() > to.len() {
            return Err(rules.incompatible(
                "EXTRA_STRUCT_FIELDS",
                path,
                "the struct in the rows has more fields",
            ));
        }
        let rebuild =
            || self.call("when", [self.call("isnotnull", [value.clone()])?, self.structure(fields)?]);
        is_rebuilt.then(rebuild).transpose()
    }

    /// Fits one of the `parameters` of `function`'s lambda to a type. `None` if a cast does the same.
    fn fit_each(
        &self,
        function: &str,
        collection: Typed,
        parameters: &[(&DataType, bool)],
        (at, to): (usize, &DataType),
        path: &[&str],
        rules: &Rules<'_>,
    ) -> Result<Option<Typed>> {
        let ids: Vec<String> = parameters.iter().map(|_| new_id("x")).collect();
        let variable = functions::lambda_variable(&ids[at], parameters[at].0, parameters[at].1);
        let (body, is_rebuilt) = self.fit(variable, to, path, rules)?;
        let arguments = vec![Argument::Value(collection), Argument::Lambda { parameters: ids, body }];
        Ok(is_rebuilt.then(|| functions::higher_order(function, arguments, self.session)).transpose()?)
    }
}
