//! Fits rows to the columns of a lake table.

use super::trees::{conformed, named, project};
use crate::catalog::Names;
use crate::context::StatementContext;
use firesteel_spark_files::delta::schema::find;
use firesteel_spark_functions as functions;
use firesteel_spark_plans::{Assignment, Resolved};
use firesteel_spark_tree::{Condition, Expression, Field, Relation, SqlConf};

impl StatementContext<'_> {
    /// The rows with a column for each of these, found by its name.
    pub fn by_column_names(&self, input: &Resolved, columns: &[Field]) -> Result<Resolved, Condition> {
        let given = input.fields();
        let column = |field: &Field| {
            let value = match find(&given, &field.name).map(|at| &given[at]) {
                Some(own) => {
                    conformed(Expression::column(&own.name), &own.data_type, &field.data_type, &field.name)?
                }
                None => self.column_default(field)?,
            };
            Ok(named(value, &field.name))
        };
        let columns = columns.iter().map(column).collect::<Result<_, Condition>>()?;
        self.above(input.clone(), |input| project(input, columns))
    }

    /// Rows that have these columns in their order, with the checks of `NOT NULL` and of lengths.
    pub fn with_checked_nulls(
        &self,
        rows: Resolved,
        table: &str,
        columns: &[Field],
    ) -> Result<Resolved, Condition> {
        let mut conf = self.functions.conf.all().clone();
        conf.insert("spark.sql.fileSource.insert.enforceNotNull".to_owned(), "true".to_owned());
        let session = functions::Session { conf: SqlConf::new(conf), ..self.functions.clone() };
        rows.assigned(Assignment { table, columns, by_name: false }, &Names::of(self), &session)
    }

    pub fn above(
        &self,
        mut rows: Resolved,
        step: impl FnOnce(Relation) -> Relation,
    ) -> Result<Resolved, Condition> {
        rows.rows = Names::of(self).above(rows.rows, |input| step(*input).node)?;
        Ok(rows)
    }
}
