//! The expressions and relations from which statements on lake tables are put together. Pure.

use super::RowLevelError;
use firesteel_lake::definition::index_of;
use firesteel_spark_session::tables::loosened;
use firesteel_spark_tree::{
    CastMode, Condition, DataType, Expression, Field, GroupKind, JoinCondition, JoinKind, Literal, Node,
    Options, Relation, SetOperator,
};

pub const TRUE: Expression = Expression::Literal(Literal::Boolean(true));

pub fn call<const N: usize>(name: &str, arguments: [Expression; N]) -> Expression {
    Expression::call(name, arguments.into())
}

pub fn text(text: &str) -> Expression {
    Expression::Literal(Literal::String(text.to_owned()))
}

pub fn number(number: i64) -> Expression {
    Expression::Literal(Literal::Long(number))
}

pub fn null(data_type: &DataType) -> Expression {
    Expression::Literal(Literal::Null(data_type.clone().without_lengths()))
}

pub fn cast(value: Expression, to: &DataType) -> Expression {
    Expression::cast(value, to.clone().without_lengths(), CastMode::Ansi)
}

pub fn named(value: Expression, name: &str) -> Expression {
    Expression::Alias { child: Box::new(value), names: vec![name.to_owned()], metadata: None }
}

pub fn field_of(value: &Expression, name: &str) -> Expression {
    Expression::Extract { child: Box::new(value.clone()), extraction: Box::new(text(name)) }
}

/// `CASE WHEN … THEN … ELSE otherwise END`
pub fn case(cases: impl IntoIterator<Item = (Expression, Expression)>, otherwise: Expression) -> Expression {
    let arguments: Vec<Expression> = cases.into_iter().flat_map(<[_; 2]>::from).collect();
    if arguments.is_empty() {
        otherwise
    } else {
        Expression::call("when", [arguments, vec![otherwise]].concat())
    }
}

/// Begins the error that a task raises for a row which fails a check. The message of the check's own error follows.
pub const FAILED_CHECK: &str = "failed row check: ";

pub fn failed_check(error: &Condition) -> Expression {
    call("raise_error", [text(&format!("{FAILED_CHECK}{}", error.message))])
}

/// Puts values in the place of the columns of an expression over one row.
pub fn replace_columns(expression: &mut Expression, value_of: &dyn Fn(&str) -> Option<Expression>) {
    let children: Vec<&mut Expression> = match expression {
        Expression::Column { parts, .. } => {
            let Some((column, fields)) = parts.split_first() else { return };
            if let Some(value) = value_of(column) {
                *expression = fields.iter().fold(value, |value, field| field_of(&value, field));
            }
            return;
        }
        Expression::Function { arguments, .. } => arguments.iter_mut().collect(),
        Expression::Extract { child, extraction } => vec![child, extraction],
        Expression::Cast { child, .. }
        | Expression::Alias { child, .. }
        | Expression::NamedArgument { value: child, .. }
        | Expression::Lambda { body: child, .. } => vec![child],
        _ => Vec::new(),
    };
    children.into_iter().for_each(|child| replace_columns(child, value_of));
}

/// False or NULL.
pub fn is_not_true(condition: Expression) -> Expression {
    call("not", [call("<=>", [condition, TRUE])])
}

pub fn filter(input: Relation, condition: Expression) -> Relation {
    Node::Filter { input: Box::new(input), condition }.into()
}

pub fn project(input: Relation, expressions: Vec<Expression>) -> Relation {
    Node::Project { input: Box::new(input), expressions }.into()
}

pub fn with_column(input: Relation, name: &str, value: Expression) -> Relation {
    Node::WithColumns { input: Box::new(input), columns: vec![named(value, name)] }.into()
}

pub fn with_internal_column(input: Relation, name: &str, value: Expression) -> Relation {
    let metadata = Some(firesteel_spark_plans::INTERNAL_COLUMN.to_owned());
    let column = Expression::Alias { child: Box::new(value), names: vec![name.to_owned()], metadata };
    Node::WithColumns { input: Box::new(input), columns: vec![column] }.into()
}

pub fn join(left: Relation, right: Relation, kind: JoinKind, on: &Expression) -> Relation {
    let (left, right) = (Box::new(left), Box::new(right));
    Node::Join { left, right, kind, condition: JoinCondition::On(on.clone()), lateral: false }.into()
}

/// The keys, and behind them the aggregates.
pub fn grouped(input: Relation, keys: &[&str], aggregates: Vec<Expression>) -> Relation {
    let grouping = keys.iter().copied().map(Expression::column).collect();
    Node::Aggregate {
        input: Box::new(input),
        kind: GroupKind::GroupBy,
        grouping,
        aggregates,
        select_list: false,
        pivot: None,
    }
    .into()
}

pub fn count() -> Expression {
    call("count", [number(1)])
}

pub fn union_all(inputs: Vec<Relation>) -> Option<Relation> {
    inputs.into_iter().reduce(|left, right| {
        let (left, right, operator) = (Box::new(left), Box::new(right), SetOperator::Union);
        Node::SetOperation { left, right, operator, all: true, by_name: false, allow_missing: false }.into()
    })
}

/// No rows with these columns, to resolve an expression against.
pub fn without_rows(columns: Vec<Field>) -> Relation {
    Node::Local { data: None, schema: Some(DataType::Struct(columns).without_lengths()) }.into()
}

/// A value in a column's type. Fields of structs are matched by name at every depth, and a missing one is NULL.
pub fn conformed(
    value: Expression,
    from: &DataType,
    to: &DataType,
    column: &str,
) -> Result<Expression, Condition> {
    let each = |function: &str, parameters: &[&str], from: &DataType, to: &DataType| {
        let parameters: Vec<String> = parameters.iter().map(|name| format!("{name} of {column}")).collect();
        let variable = Expression::LambdaVariable(parameters.last().cloned().unwrap_or_default());
        let body = Box::new(conformed(variable, from, to, &format!("{column}[]"))?);
        Ok::<_, Condition>(call(function, [value.clone(), Expression::Lambda { parameters, body }]))
    };
    let rebuilt = match (from, to) {
        _ if has_same_fields(from, to) => value,
        (DataType::Struct(given), DataType::Struct(fields)) => {
            if let Some(extra) = given.iter().find(|field| index_of(fields, &field.name).is_none()) {
                let message =
                    format!("`{column}` has no field `{}`; add it, or ask for schema evolution", extra.name);
                return Err(RowLevelError::ExtraField.condition(message));
            }
            let mut arguments = Vec::new();
            for field in fields {
                let part = index_of(given, &field.name).map(|at| &given[at]).map(|own| {
                    conformed(
                        field_of(&value, &own.name),
                        &own.data_type,
                        &field.data_type,
                        &format!("{column}.{}", field.name),
                    )
                });
                arguments
                    .extend([text(&field.name), part.transpose()?.unwrap_or_else(|| null(&field.data_type))]);
            }
            call("when", [call("isnotnull", [value]), Expression::call("named_struct", arguments)])
        }
        (DataType::Array { element: from, .. }, DataType::Array { element: to, .. }) => {
            each("transform", &["element"], from, to)?
        }
        (DataType::Map { key: from_key, value: from, .. }, DataType::Map { key, value: to, .. })
            if has_same_fields(from_key, key) =>
        {
            each("transform_values", &["key", "value"], from, to)?
        }
        _ => return Err(Condition::unsupported(format!("other fields in the keys of the map `{column}`"))),
    };
    Ok(cast(rebuilt, &loosened(to)))
}

/// For `UPDATE SET *`: the source's struct, with the target's `old` values for the fields that it lacks. `None` if it lacks none.
pub fn with_old_fields(
    value: &Expression,
    from: &DataType,
    old: &Expression,
    to: &DataType,
) -> Option<Expression> {
    let (DataType::Struct(given), DataType::Struct(fields)) = (from, to) else { return None };
    let missing = fields.iter().filter(|field| index_of(given, &field.name).is_none());
    let mut arguments: Vec<_> =
        missing.flat_map(|field| [text(&field.name), field_of(old, &field.name)]).collect();
    let mut keeps_any = !arguments.is_empty();

    for own in given {
        let part = field_of(value, &own.name);
        let completed = index_of(fields, &own.name).and_then(|at| {
            with_old_fields(&part, &own.data_type, &field_of(old, &fields[at].name), &fields[at].data_type)
        });
        keeps_any |= completed.is_some();
        arguments.extend([text(&own.name), completed.unwrap_or(part)]);
    }

    let is_there = call("or", [value, old].map(|side| call("isnotnull", [side.clone()])));
    keeps_any.then(|| call("when", [is_there, Expression::call("named_struct", arguments)]))
}

/// A field that [`conformed`] would make NULL.
pub fn missing_field<'a>(from: &DataType, to: &'a DataType) -> Option<&'a str> {
    match (from, to) {
        (DataType::Struct(given), DataType::Struct(fields)) => {
            fields.iter().find_map(|field| match index_of(given, &field.name) {
                Some(at) => missing_field(&given[at].data_type, &field.data_type),
                None => Some(&field.name),
            })
        }
        (DataType::Array { element: from, .. }, DataType::Array { element: to, .. })
        | (DataType::Map { value: from, .. }, DataType::Map { value: to, .. }) => missing_field(from, to),
        _ => None,
    }
}

/// Whether a cast, which goes by positions, puts each field of a struct where its name says.
fn has_same_fields(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (DataType::Struct(from), DataType::Struct(to)) => {
            let is_same = |(from, to): (&Field, &Field)| {
                from.name.to_lowercase() == to.name.to_lowercase()
                    && has_same_fields(&from.data_type, &to.data_type)
            };
            from.len() == to.len() && from.iter().zip(to).all(is_same)
        }
        (DataType::Array { element: from, .. }, DataType::Array { element: to, .. }) => {
            has_same_fields(from, to)
        }
        (DataType::Map { key: from_key, value: from, .. }, DataType::Map { key, value, .. }) => {
            has_same_fields(from_key, key) && has_same_fields(from, value)
        }
        _ => true,
    }
}

/// Stands for the table that a statement changes, where the statement gives it no alias.
pub fn plain_target() -> Relation {
    Node::Table { name: Vec::new(), options: Options::new() }.into()
}
