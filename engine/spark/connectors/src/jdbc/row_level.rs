//! `DELETE`, `UPDATE` and `MERGE` of a database's table. One query says what becomes of each row, and its commit does that.

use super::transactions::check_not_staged;
use super::write::{truncate_jdbc, write_jdbc};
use super::{jdbc_options_of, open_jdbc};
use crate::output::counts_output;
use crate::row_level::merge::merge_branches;
use crate::row_level::rewrite::{Branch, CLAUSE, Effect, MissingFields, NO_CLAUSE};
use crate::row_level::trees::{self, TRUE, call, case, filter, named, number, project};
use crate::row_level::{FileStats, Rewrite, TargetFiles, qualifier};
use datafusion::common::ScalarValue;
use firesteel_jdbc::error::{CONFLICT, DUPLICATE_KEY, condition};
use firesteel_jdbc::read::JdbcTable;
use firesteel_jdbc::write::{ACTION, DELETE_ALL, Mode, RowAction, RowChanges};
use firesteel_spark_files::Scan;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_session::errors::invalid_plan;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{Condition, DataType, Expression, Field, Merge, Options, Relation, RowChange};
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

    fn facts(&self) -> Vec<FileStats> {
        Vec::new()
    }

    fn partition(&self, _: usize) -> Result<Vec<ScalarValue>, Condition> {
        Ok(Vec::new())
    }

    fn scan(&self, _: &[(usize, usize)], _: bool) -> Result<Scan, Condition> {
        crate::jdbc::scan(Arc::clone(&self.table))
    }
}

pub fn change_database(
    cx: &StatementContext<'_>,
    table: &Table,
    own: &Options,
    statement: &RowChange,
) -> Result<Output, Condition> {
    if let RowChange::Delete { condition: None, .. } = statement {
        let as_delete = Options::from([(DELETE_ALL.to_owned(), String::new())]);
        return truncate_jdbc(cx, table, own, &as_delete).map(|()| Output::default());
    }
    let mut attempts = 1;
    loop {
        match try_change(cx, statement, table, own) {
            // A key that was missing may have been inserted meanwhile.
            Err(error)
                if (error.state == CONFLICT && attempts < ATTEMPTS_MAX)
                    || (error.state == DUPLICATE_KEY && attempts < 3) =>
            {
                attempts += 1
            }
            outcome => return outcome,
        }
    }
}

fn try_change(
    cx: &StatementContext<'_>,
    statement: &RowChange,
    table: &Table,
    own: &Options,
) -> Result<Output, Condition> {
    let mut options = jdbc_options_of(cx, own, &Options::new());
    let opened = open_jdbc(
        cx,
        &options,
        Some(&Vec::from_iter(table.schema.iter().cloned().map(Field::with_lengths_in_type))),
    )?;
    check_not_staged(cx, &opened)?;
    let (identified, identity) = cx.wait(opened.with_row_identity())?.map_err(condition)?;
    let rewrite_of = |scanned: JdbcTable| {
        let whole = WholeTable { columns: opened.fields(), table: Arc::new(scanned) };
        Rewrite::of_files(cx, statement.target().clone(), qualifier(table), Box::new(whole))
    };

    // A condition finds the rows that it finds in a query. Only a MERGE has to evaluate its own.
    let mut rewrite = rewrite_of(identified.with_sparks_filters());
    if let RowChange::Merge(merge) = statement {
        let by_collation = std::mem::replace(&mut rewrite, rewrite_of(identified));
        check_collations(merge, &opened, &by_collation, &rewrite)?;
    }
    let only = |holds: &Option<Expression>, effect| {
        let input = filter(rewrite.all()?, holds.clone().unwrap_or(TRUE));
        Ok::<_, Condition>(vec![Branch { input, clauses: vec![(None, effect)], has_target: true }])
    };
    let branches = match statement {
        RowChange::Update { condition, assignments, .. } => only(
            condition,
            Effect::Update(rewrite.values(assignments, &rewrite.all()?, MissingFields::Refused)?),
        )?,
        RowChange::Merge(merge) => merge_branches(cx, &rewrite, merge.as_ref().clone())?,
        RowChange::Delete { condition, .. } => only(condition, Effect::Delete)?,
    };
    let (rows, fields, actions) = changed_rows(&rewrite, &branches, identity.fields());
    let input = cx.resolve(&rows.ok_or_else(|| invalid_plan("a statement changes no rows"))?)?;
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
    let counts = write_jdbc(cx, &input, fields, &options, Mode::Change(changes), &[])?.counts;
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
    counts_output(if matches!(statement, RowChange::Merge(_)) { &all } else { &all[..1] })
}

/// Fails if a comparison with constants holds for other rows in this `MERGE` than in a query.
fn check_collations(
    merge: &Merge,
    table: &JdbcTable,
    by_collation: &Rewrite<'_>,
    by_bytes: &Rewrite<'_>,
) -> Result<(), Condition> {
    /// Others may change the table between two counts.
    const TRIES: usize = 3;

    let clauses = merge.matched.iter().chain(&merge.not_matched_by_source);
    let conditions = clauses.flat_map(|clause| &clause.condition).chain([&merge.condition]).collect();
    'comparisons: for (column, comparison) in comparisons(conditions) {
        let rows = |rewrite: &Rewrite<'_>| Ok::<_, Condition>(filter(rewrite.all()?, comparison.clone()));
        if !table.filters_by_collation(column) || !by_bytes.resolves_alone(&rows(by_bytes)?) {
            continue;
        }

        for _ in 0..TRIES {
            if by_collation.count(rows(by_collation)?)? == by_bytes.count(rows(by_bytes)?)? {
                continue 'comparisons;
            }
        }
        let message = format!(
            "MERGE compares the bytes of {column}, and its collation finds other rows for this condition; \
             compare lower({column}), or CAST({column} AS BINARY)"
        );
        return Err(Condition { message, ..Condition::unsupported("a collation in MERGE") });
    }
    Ok(())
}

/// The comparisons in these conditions, each with the name of a column that is one of its operands.
fn comparisons(mut conditions: Vec<&Expression>) -> Vec<(&String, &Expression)> {
    const COMPARISONS: [&str; 14] = [
        "=",
        "==",
        "<=>",
        "!=",
        "<",
        "<=",
        ">",
        ">=",
        "in",
        "between",
        "like",
        "startswith",
        "endswith",
        "contains",
    ];

    let mut found = Vec::new();
    while let Some(condition) = conditions.pop() {
        let Expression::Function { name, arguments, .. } = condition else { continue };
        let name = name.to_lowercase();
        if ["and", "or", "not"].contains(&name.as_str()) {
            conditions.extend(arguments);
        } else if COMPARISONS.contains(&name.as_str()) {
            found.extend(arguments.iter().filter_map(|argument| match argument {
                Expression::Column { parts, .. } => Some((parts.last()?, condition)),
                _ => None,
            }));
        }
    }
    found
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
