//! `DELETE`, `UPDATE` and `MERGE` of a database's table. One query says what becomes of each row, and its commit does that.

use super::rewrite::{Branch, CLAUSE, Effect, NO_CLAUSE, Rewrite, target_name};
use super::trees::{self, TRUE, call, case, filter, named, number, project};
use super::{FileFacts, TargetFiles};
use crate::catalog::Table;
use crate::context::StatementContext;
use crate::output::counts_output;
use crate::statements::Output;
use datafusion::common::ScalarValue;
use firesteel_jdbc::error::{CONFLICT, DUPLICATE_KEY, condition};
use firesteel_jdbc::read::JdbcTable;
use firesteel_jdbc::write::{ACTION, Mode, RowAction, RowChanges};
use firesteel_spark_files::Scan;
use firesteel_spark_tree::{Condition, DataType, Expression, Field, LakeStatement, Options, Relation};
use std::sync::Arc;

/// Of a statement whose rows other transactions change before it can.
const ATTEMPTS_MAX: usize = 20;

/// The whole table as the one file of a [`Rewrite`]. Its scan has the columns that identify a row, too.
struct WholeTable {
    columns: Vec<Field>,
    table: Arc<JdbcTable>,
}

impl TargetFiles for WholeTable {
    fn columns(&self) -> Vec<Field> {
        self.columns.clone()
    }

    fn facts(&self) -> Vec<FileFacts> {
        Vec::new()
    }

    fn partition(&self, _: usize) -> Result<Vec<ScalarValue>, Condition> {
        Ok(Vec::new())
    }

    fn scan(&self, _: &[(usize, usize)], _: bool) -> Result<Scan, Condition> {
        crate::jdbc::scan(Arc::clone(&self.table))
    }
}

impl StatementContext<'_> {
    /// `None` unless the statement changes rows of a database's table.
    pub fn change_database(&self, statement: &LakeStatement) -> Result<Option<Output>, Condition> {
        let target = match statement {
            LakeStatement::Delete { target, .. } | LakeStatement::Update { target, .. } => target,
            LakeStatement::Merge(merge) => &merge.target,
            _ => return Ok(None),
        };
        let Some(table) = self.find(target_name(target)?)? else { return Ok(None) };
        let Some(own) = table.jdbc_options() else { return Ok(None) };
        if let LakeStatement::Delete { condition: None, .. } = statement {
            return self.truncate_jdbc(&table, own).map(|()| Some(Output::default()));
        }
        let mut attempts = 1;
        loop {
            match self.change_rows(statement, target, &table, own) {
                // A key that was missing may have been inserted meanwhile.
                Err(error)
                    if (error.state == CONFLICT && attempts < ATTEMPTS_MAX)
                        || (error.state == DUPLICATE_KEY && attempts < 3) =>
                {
                    attempts += 1
                }
                outcome => return outcome.map(Some),
            }
        }
    }

    fn change_rows(
        &self,
        statement: &LakeStatement,
        target: &Relation,
        table: &Table,
        own: &Options,
    ) -> Result<Output, Condition> {
        let mut options = self.jdbc_options_of(own, &Options::new());
        let opened = self.open_jdbc(
            &options,
            Some(&Vec::from_iter(table.schema.iter().cloned().map(Field::with_lengths_in_type))),
        )?;
        self.check_not_staged(&opened)?;
        let (identified, identity) = self.wait(opened.with_row_identity())?.map_err(condition)?;
        let whole = WholeTable { columns: opened.fields(), table: Arc::new(identified) };
        let rewrite = Rewrite::of_files(self, target.clone(), super::qualifier(table), Box::new(whole));
        let only = |holds: &Option<Expression>, effect| {
            let input = filter(rewrite.all()?, holds.clone().unwrap_or(TRUE));
            Ok::<_, Condition>(vec![Branch { input, clauses: vec![(None, effect)], has_target: true }])
        };
        let branches = match statement {
            LakeStatement::Update { condition, assignments, .. } => {
                only(condition, Effect::Update(rewrite.values(assignments, &rewrite.all()?)?))?
            }
            LakeStatement::Merge(merge) => self.merge_branches(&rewrite, merge.as_ref().clone())?,
            LakeStatement::Delete { condition, .. } => only(condition, Effect::Delete)?,
            _ => Vec::new(),
        };
        let (rows, fields, actions) = changed_rows(&rewrite, &branches, identity.fields());
        let input =
            self.resolve(&rows.ok_or_else(|| crate::convert::invalid("a statement changes no rows"))?)?;
        // These say how rows are added to the table, and the statement says that itself.
        options.retain(|name, _| {
            ![
                "keys",
                "onconflict",
                "updatewhere",
                "updatecolumns",
                "increment",
                "sequenceby",
                "createtablecolumntypes",
            ]
            .contains(&name.as_str())
        });
        let changes = RowChanges { identity, actions: actions.clone() };
        let counts = self.write_jdbc(&input, fields, &options, Mode::Change(changes), &[])?.counts;
        // In a transaction, or for a write id that is there, nothing has changed yet.
        if counts.is_empty() {
            return Ok(Output::default());
        }
        let sum = |is_it: fn(&RowAction) -> bool| {
            actions.iter().zip(&counts).filter(|(action, _)| is_it(action)).map(|(_, rows)| rows).sum()
        };
        let all = [
            ("num_affected_rows", sum(|_| true)),
            ("num_updated_rows", sum(|action| matches!(action, RowAction::Update(_)))),
            ("num_deleted_rows", sum(|action| matches!(action, RowAction::Delete))),
            ("num_inserted_rows", sum(|action| matches!(action, RowAction::Insert(_)))),
        ];
        counts_output(if matches!(statement, LakeStatement::Merge(_)) { &all } else { &all[..1] })
    }
}

fn value(effect: &Effect, column: usize) -> Option<&Expression> {
    match effect {
        Effect::Update(values) | Effect::Insert(values) => values[column].as_ref(),
        Effect::Delete => None,
    }
}

/// The rows on which a clause acts, their columns, and an action for each clause.
fn changed_rows(
    rewrite: &Rewrite<'_>,
    branches: &[Branch],
    identity: Vec<Field>,
) -> (Option<Relation>, Vec<Field>, Vec<RowAction>) {
    let effects = || branches.iter().flat_map(|branch| &branch.clauses).map(|(_, effect)| effect);
    let assigned: Vec<(usize, &Field)> = rewrite
        .columns
        .iter()
        .enumerate()
        .filter(|(at, _)| effects().any(|effect| value(effect, *at).is_some()))
        .collect();
    let action = |effect: &Effect| {
        let names = assigned
            .iter()
            .filter(|(at, _)| value(effect, *at).is_some())
            .map(|(_, field)| field.name.clone())
            .collect();
        match effect {
            Effect::Delete => RowAction::Delete,
            Effect::Update(_) => RowAction::Update(names),
            Effect::Insert(_) => RowAction::Insert(names),
        }
    };
    let (clause, mut first, mut parts) = (Expression::column(CLAUSE), 0, Vec::new());
    for branch in branches.iter().filter(|branch| !branch.clauses.is_empty()) {
        let old = |field: &Field| {
            named(
                if branch.has_target { rewrite.old(&field.name) } else { trees::null(&field.data_type) },
                &field.name,
            )
        };
        let new = |(column, field): &(usize, &Field)| {
            let of_clause = |(at, (_, effect)): (i64, &(_, Effect))| {
                Some((call("==", [clause.clone(), number(at)]), value(effect, *column)?.clone()))
            };
            named(
                case((0..).zip(&branch.clauses).filter_map(of_clause), trees::null(&field.data_type)),
                &field.name,
            )
        };
        let action = named(call("+", [clause.clone(), number(first)]), ACTION);
        let acts = filter(branch.with_clause_column(), call(">", [clause.clone(), number(NO_CLAUSE)]));
        parts.push(project(
            acts,
            [action].into_iter().chain(identity.iter().map(old)).chain(assigned.iter().map(new)).collect(),
        ));
        first += branch.clauses.len() as i64;
    }
    let fields = [Field::new(ACTION, DataType::Long, true)]
        .into_iter()
        .chain(identity)
        .chain(assigned.iter().map(|(_, field)| (*field).clone()));
    (trees::union_all(parts), fields.collect(), effects().map(action).collect())
}
