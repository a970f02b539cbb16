//! Runs the SQL of a sync.

use arrow::array::AsArray;
use arrow::datatypes::DataType;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use firesteel_spark_functions::Typed;
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Locals;
use firesteel_spark_session::connector::as_relation;
use firesteel_spark_session::errors::{internal, of_engine};
use firesteel_spark_tree::{Condition, Field};

/// For the next statement, which has to see what the last one has committed.
pub fn fresh<'a>(cx: &StatementContext<'a>) -> StatementContext<'a> {
    cx.renewed(Locals::default())
}

/// A statement's rows, as texts.
pub fn execute(cx: &StatementContext<'_>, statement: &str) -> Result<Vec<Vec<Option<String>>>, Condition> {
    let mut rows = Vec::new();
    for batch in fresh(cx).execute(firesteel_spark_sql::parse_statement(statement)?)?.batches {
        // `OPTIMIZE` gives a struct, which nobody reads.
        let columns = batch.columns().iter().filter(|column| !column.data_type().is_nested());
        let columns = columns.map(|column| arrow::compute::cast(column, &DataType::Utf8));
        let columns = columns.collect::<Result<Vec<_>, _>>().map_err(|error| of_engine(&error.into()))?;
        let mut texts: Vec<_> = columns.iter().map(|column| column.as_string::<i32>().iter()).collect();
        rows.extend(
            (0..batch.num_rows())
                .map(|_| texts.iter_mut().map(|texts| texts.next()?.map(str::to_owned)).collect()),
        );
    }
    Ok(rows)
}

/// The first columns of a row, as counts.
pub fn counts<const N: usize>(row: &[Option<String>]) -> [u64; N] {
    std::array::from_fn(|at| row.get(at).and_then(|text| text.as_ref()?.parse().ok()).unwrap_or(0))
}

pub fn select(cx: &StatementContext<'_>, query: &str) -> Result<Rows, Condition> {
    Ok(cx.resolve(&cx.parse_query(query)?)?.rows)
}

pub fn define_view(cx: &StatementContext<'_>, name: &str, rows: Rows) -> Result<(), Condition> {
    as_relation(cx, rows, |relation| cx.register_view(name, cx.bind(relation)?, false, true))
}

/// Adds a column by a function that SQL cannot name.
pub fn with_column<const N: usize>(
    rows: Rows,
    name: &str,
    arguments: [&str; N],
    function: impl FnOnce([Typed; N]) -> Result<Typed, Condition>,
) -> Result<Rows, Condition> {
    let mut fields = rows.fields();
    let plan = Resolved::from(rows).plan()?;
    let mut values: Vec<Expr> = plan.schema().columns().into_iter().map(Expr::Column).collect();

    let indexes = arguments.iter().filter_map(|name| fields.iter().position(|field| field.name == *name));
    let found = indexes.map(|at| Typed {
        expr: values[at].clone(),
        data_type: fields[at].data_type.clone(),
        nullable: true,
    });
    let result =
        function(Vec::from_iter(found).try_into().map_err(|_| internal("the messages lack a column"))?)?;
    values.push(result.expr.alias(name));
    fields.push(Field::new(name, result.data_type, true));

    let plan = LogicalPlanBuilder::from(plan).project(values).and_then(LogicalPlanBuilder::build);
    Rows::of(plan.map_err(|error| of_engine(&error))?, &fields)
}
