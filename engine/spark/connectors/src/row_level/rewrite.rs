//! A statement finds the files that have rows to change. Copy-on-write writes these files anew. Merge-on-read
//! marks the changed rows as deleted, and writes only their new versions.

use super::trees::{self, TRUE, call, case, conformed, filter, named, number, project, text};
use super::{FileStats, RowLevelError, RowLevelWrite, TargetFiles};
use arrow::array::AsArray;
use arrow::datatypes::{DataType as Arrow, Int64Type};
use firesteel_lake::definition::index_of;
use firesteel_spark_files::{FILE_NUMBER, Scan};
use firesteel_spark_lakes::lake::{CHANGE_TYPE, FileKind, ROW_INDEX, ROW_LINEAGE};
use firesteel_spark_plans::{INTERNAL_COLUMN, Rows, small_bytes};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::CachedRelation;
use firesteel_spark_session::errors::internal;
use firesteel_spark_session::pinned_rows::RowOrder;
use firesteel_spark_session::session_cache::{MEMORY_AND_DISK, Subject};
use firesteel_spark_session::tables::loosened;
use firesteel_spark_tree::{ColumnAssignment, Condition, DataType, Expression, Field, Node, Relation};
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

/// The column with the index of the clause that acts on a row, or [`NO_CLAUSE`].
pub const CLAUSE: &str = "clause of the row";
pub const NO_CLAUSE: i64 = -1;

/// A number that no DataFrame of a client has. Columns are named by it where two tables may have the same names.
fn new_plan_id() -> i64 {
    static LAST: AtomicI64 = AtomicI64::new(-1);
    LAST.fetch_sub(1, Ordering::Relaxed)
}

fn with_plan_id(input: Relation, plan_id: i64) -> Relation {
    Relation { plan_id: Some(plan_id), ..filter(input, TRUE) }
}

/// What a clause makes of a row. There is a value for each column; `None` keeps the old one.
#[derive(Clone)]
pub enum Effect {
    Delete,
    Update(Vec<Option<Expression>>),
    Insert(Vec<Option<Expression>>),
}

/// Rows, and the clauses of which the first that holds acts on each. Without one, a row of the target is copied.
pub struct Branch {
    pub input: Relation,
    pub clauses: Vec<(Option<Expression>, Effect)>,
    pub has_target: bool,
}

impl Branch {
    pub fn copies(input: Relation) -> Self {
        Self { input, clauses: Vec::new(), has_target: true }
    }

    pub fn with_clause_column(&self) -> Relation {
        let cases = (0..)
            .zip(&self.clauses)
            .map(|(at, (condition, _))| (condition.clone().unwrap_or(TRUE), number(at)));
        trees::with_internal_column(self.input.clone(), CLAUSE, case(cases, number(NO_CLAUSE)))
    }

    /// The new rows, and with `has_feed` also the old ones that have changed. Behind the columns stands what has happened to each.
    fn outputs(
        &self,
        columns: &[Field],
        old: impl Fn(&Field) -> Expression,
        has_feed: bool,
        copies: bool,
    ) -> Vec<Relation> {
        // As a literal it lets the optimizer drop the old values that the clause replaces, so that they are not read.
        let always_first = matches!(self.clauses.first(), Some((None, _)));
        let is = |at: i64| match at {
            0 if always_first => TRUE,
            _ => call("==", [Expression::column(CLAUSE), number(at)]),
        };
        let of_clauses = |kind: fn(&Effect) -> Option<&'static str>,
                          copies: bool,
                          values: Vec<Expression>| {
            let kinds: Vec<_> = (0..)
                .zip(&self.clauses)
                .filter_map(|(at, (_, effect))| Some((is(at), text(kind(effect)?))))
                .collect();
            let taken = kinds.iter().map(|(is, _)| is.clone()).chain(copies.then(|| is(NO_CLAUSE)));
            let taken = taken.reduce(|one, other| call("or", [one, other]))?;
            let values = values.into_iter().zip(columns).map(|(value, column)| named(value, &column.name));
            let kind = named(case(kinds, trees::null(&DataType::String)), CHANGE_TYPE);
            Some(project(
                filter(self.with_clause_column(), taken),
                values.chain(has_feed.then_some(kind)).collect(),
            ))
        };
        let new = |(column, field): (usize, &Field)| {
            let value = |(at, (_, effect)): (i64, &(_, Effect))| match effect {
                // An updated row keeps its id, and gets the version of its new file.
                Effect::Update(_) if field.name == ROW_LINEAGE[1] => {
                    Some((is(at), trees::null(&field.data_type)))
                }
                Effect::Update(values) | Effect::Insert(values) => {
                    Some((is(at), values.get(column)?.clone()?))
                }
                Effect::Delete => None,
            };
            let otherwise =
                if self.has_target { old(field) } else { trees::null(&loosened(&field.data_type)) };
            case((0..).zip(&self.clauses).filter_map(value), otherwise)
        };
        let after = |effect: &Effect| match effect {
            Effect::Delete => None,
            Effect::Update(_) => Some("update_postimage"),
            Effect::Insert(_) => Some("insert"),
        };
        let before = |effect: &Effect| match effect {
            Effect::Delete => Some("delete"),
            Effect::Update(_) => Some("update_preimage"),
            Effect::Insert(_) => None,
        };
        let after =
            of_clauses(after, self.has_target && copies, columns.iter().enumerate().map(new).collect());
        let before =
            has_feed.then(|| of_clauses(before, false, columns.iter().map(&old).collect())).flatten();
        after.into_iter().chain(before).collect()
    }
}

/// One statement's view of the table that it changes. What it has left in the session goes with it.
pub struct Rewrite<'p> {
    cx: &'p StatementContext<'p>,
    /// As the statement has it: a table below aliases.
    target: Relation,
    /// By which its columns can be qualified without an alias.
    name: Vec<String>,
    pub target_files: Box<dyn TargetFiles>,
    /// Of the version that is read. Their indexes are their numbers.
    pub files: Vec<FileStats>,
    pub columns: Vec<Field>,
    plan_id: i64,
    kept: RefCell<Vec<String>>,
    pinned: RefCell<Vec<i64>>,
    /// DataFrames of the target that the user has cached. The cache must not stand in for the files.
    suspended: Vec<Subject>,
}

impl Drop for Rewrite<'_> {
    fn drop(&mut self) {
        let session = self.cx.session;
        session.forget(self.kept.take().iter().map(String::as_str));
        self.pinned.take().into_iter().for_each(|id| self.cx.unpin(id));
        self.suspended.drain(..).for_each(|subject| session.cache().persist(subject, MEMORY_AND_DISK));
    }
}

impl<'p> Rewrite<'p> {
    pub fn new(
        cx: &'p StatementContext<'p>,
        target: Relation,
        name: Vec<String>,
        transaction: &mut dyn RowLevelWrite,
    ) -> Result<Self, Condition> {
        Ok(Self::of_files(cx, target, name, transaction.target_files(cx)?))
    }

    pub fn of_files(
        cx: &'p StatementContext<'p>,
        target: Relation,
        name: Vec<String>,
        target_files: Box<dyn TargetFiles>,
    ) -> Self {
        let frames = std::iter::successors(Some(&target), |relation| relation.node.input());
        let mut suspended: Vec<Subject> =
            frames.filter_map(|relation| relation.plan_id.map(Subject::DataFrame)).collect();
        suspended.retain(|subject| cx.session.cache().level(subject).is_some());
        suspended.iter().for_each(|subject| cx.session.cache().unpersist(subject));
        let (files, columns) = (target_files.facts(), target_files.columns());
        let (plan_id, (kept, pinned)) = (new_plan_id(), Default::default());
        Self { cx, target, name, target_files, files, columns, plan_id, kept, pinned, suspended }
    }

    /// The target with all its files. What is looked for in it decides which commits of others conflict.
    pub fn all(&self) -> Result<Relation, Condition> {
        self.over(self.target_files.scan(&Vec::from_iter((0..self.files.len()).map(|at| (at, at))), true)?)
    }

    /// The target with only these of its files.
    pub fn only(&self, numbers: &[usize]) -> Result<Relation, Condition> {
        self.over(self.target_files.scan(&Vec::from_iter(numbers.iter().map(|at| (*at, *at))), false)?)
    }

    /// The target with these rows.
    pub fn over(&self, mut scan: Scan) -> Result<Relation, Condition> {
        fn above(target: &Relation, rows: Relation) -> Relation {
            let node = match &target.node {
                Node::Alias { input, name, .. } => Node::Alias {
                    input: Box::new(above(input, rows)),
                    name: name.clone(),
                    columns: Vec::new(),
                },
                _ => rows.node,
            };
            Relation { plan_id: target.plan_id, node }
        }

        for field in scan.schema.iter_mut().filter(|field| {
            [[FILE_NUMBER, ROW_INDEX], ROW_LINEAGE].as_flattened().contains(&field.name.as_str())
        }) {
            field.metadata = Some(INTERNAL_COLUMN.to_owned());
        }
        let id = uuid::Uuid::new_v4().to_string();
        self.cx
            .session
            .keep(&id, CachedRelation::Checkpoint(Arc::new(Rows::of(scan.with_files, &scan.schema)?)));
        self.kept.borrow_mut().push(id.clone());
        let rows = Node::Alias {
            input: Box::new(Node::CachedRelation(id).into()),
            name: self.name.clone(),
            columns: Vec::new(),
        };
        Ok(with_plan_id(above(&self.target, rows.into()), self.plan_id))
    }

    /// The target's column, whatever else has that name.
    pub fn old(&self, name: &str) -> Expression {
        Expression::Column { parts: vec![name.to_owned()], plan_id: Some(self.plan_id) }
    }

    /// The same rows, computed once however often they are read. The relation's `plan_id` names their columns.
    pub fn computed_once(&self, rows: Relation, order: RowOrder) -> Relation {
        let id = new_plan_id();
        self.cx.pin(id, order);
        self.pinned.borrow_mut().push(id);
        with_plan_id(rows, id)
    }

    /// What the statement's queries have come to, unless they may have seen different rows of what was to be computed once.
    pub fn if_consistent<T>(&self, outcome: Result<T, Condition>) -> Result<T, Condition> {
        let has_other_cause =
            outcome.as_ref().is_err_and(|error| !RowLevelError::NonDeterministic.is_reason_of(error));
        if has_other_cause || !self.pinned.borrow().iter().any(|id| self.cx.was_recomputed(*id)) {
            return outcome;
        }

        let message = "workers were lost with rows that the statement had stored, so nothing was changed; run it again when \
                       the cluster is stable";
        Err(RowLevelError::InputLost.condition(message))
    }

    /// Whether the relation names no column of a query around it.
    pub fn resolves_alone(&self, relation: &Relation) -> bool {
        self.cx.analyze(|cx| cx.resolve(relation)).is_ok()
    }

    /// Several queries evaluate a condition. If they disagreed, rows would be lost and others doubled.
    pub fn check_condition(&self, input: &Relation, holds: &Expression) -> Result<Stability, Condition> {
        let filtered = self.cx.resolve(&filter(input.clone(), holds.clone()))?;
        let input = self.cx.resolve(input)?;

        let calls = filtered.nondeterministic_calls()?.saturating_sub(input.nondeterministic_calls()?);
        if filtered.nondeterministic_expressions()? > input.nondeterministic_expressions()? + calls {
            return Err(not_deterministic());
        }
        Ok(match calls {
            1.. => Stability::MarkedNondeterministic,
            0 if filtered.leaves()? > input.leaves()? => Stability::HasSubquery,
            0 => Stability::Fixed,
        })
    }

    /// Whether such a condition is evaluated once, and the positions of its rows are stored. Scans then have `ROW_INDEX`.
    pub fn stores_positions(&mut self, stability: Stability) -> Result<bool, Condition> {
        let stores = stability != Stability::Fixed && self.target_files.add_row_index();
        if stability == Stability::MarkedNondeterministic {
            if !stores {
                return Err(not_deterministic());
            }
            self.cx.engine.notify(format!(
                "a condition for the rows of {} calls a function that is marked as nondeterministic; it is evaluated once, \
                 and Spark would refuse it",
                self.name.join(".")
            ));
        }
        Ok(stores)
    }

    /// Runs a query whose columns are numbers.
    pub fn numbers<const N: usize>(&self, query: &Relation) -> Result<Vec<[i64; N]>, Condition> {
        let mut rows = Vec::new();
        for batch in self.cx.collect(&self.cx.resolve(query)?)? {
            let columns = batch.columns().iter().map(|column| arrow::compute::cast(column, &Arrow::Int64));
            let columns =
                columns.collect::<Result<Vec<_>, _>>().map_err(|error| internal(error.to_string()))?;
            rows.extend(
                (0..batch.num_rows())
                    .map(|row| std::array::from_fn(|at| columns[at].as_primitive::<Int64Type>().value(row))),
            );
        }
        Ok(rows)
    }

    pub fn count(&self, rows: Relation) -> Result<u64, Condition> {
        let counts = self.numbers(&trees::grouped(rows, &[], vec![trees::count()]))?;
        Ok(counts.into_iter().map(|[count]| count.unsigned_abs()).sum())
    }

    /// How many rows these files have.
    pub fn rows_in(&self, numbers: &[usize]) -> Result<u64, Condition> {
        let known: Option<u64> = numbers.iter().map(|at| self.files[*at].rows).sum();
        known.map_or_else(|| self.count(self.only(numbers)?), Ok)
    }

    /// How many rows of these files are written again as they are, if so many others change.
    pub fn copied_rows(&self, touched: &[usize], changed: u64) -> Result<u64, Condition> {
        if self.target_files.merges_on_read() {
            Ok(0)
        } else {
            Ok(self.rows_in(touched)?.saturating_sub(changed))
        }
    }

    /// For each column the value that the assignments give it, in its type. `input` has what the values may name.
    pub fn values(
        &self,
        assignments: &[ColumnAssignment],
        input: &Relation,
        missing: MissingFields,
    ) -> Result<Vec<Option<Expression>>, Condition> {
        let all = (0..)
            .zip(assignments)
            .map(|(at, one): (usize, _)| named(one.value.clone(), &format!("value {at}")));
        let types = self.cx.resolve(&project(input.clone(), all.collect()))?.fields();
        let (mut values, mut assigned) = (vec![None; self.columns.len()], Vec::<Vec<String>>::new());
        for (assignment, given) in assignments.iter().zip(types) {
            let (at, path, to) = self.locate(assignment).ok_or_else(|| self.no_column(&assignment.column))?;
            if assigned.iter().any(|other| other.starts_with(&path) || path.starts_with(other)) {
                let message = format!("`{}` is assigned twice", path.join("."));
                return Err(RowLevelError::AssignedTwice.condition(message));
            }
            let value = conformed(assignment.value.clone(), &given.data_type, to, &path.join("."))?;
            if missing == MissingFields::Refused
                && let Some(field) = trees::missing_field(&given.data_type, to)
            {
                let column = path.join(".");
                let message = format!(
                    "the value for `{column}` lacks the field `{field}`, which would be lost; give all \
                     fields, or assign single ones: SET {column}.FIELD = …"
                );
                return Err(RowLevelError::MissingField.condition(message));
            }

            let column = &self.columns[at];
            let old = values[at].take().unwrap_or_else(|| self.old(&column.name));
            values[at] = Some(with_field(old, &column.data_type, &path[1..], value));
            assigned.push(path);
        }
        Ok(values)
    }

    pub fn locate(&self, assignment: &ColumnAssignment) -> Option<(usize, Vec<String>, &DataType)> {
        locate(&self.columns, qualifier(&self.target, &self.name), &assignment.column)
    }

    fn no_column(&self, column: &[String]) -> Condition {
        let names: Vec<&str> = self.columns.iter().map(|field| field.name.as_str()).collect();
        let message =
            format!("the table has no column `{}` to assign; it has {}", column.join("."), names.join(", "));
        Condition::new("UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703", message)
            .with("objectName", format!("`{}`", column.join("`.`")))
    }

    /// The positions of the target's rows on which a clause acts.
    fn changed_positions(&self, branches: &[Branch]) -> Option<Relation> {
        let positions = |branch: &Branch| {
            let changed = filter(
                branch.with_clause_column(),
                call(">", [Expression::column(CLAUSE), number(NO_CLAUSE)]),
            );
            project(changed, [FILE_NUMBER, ROW_INDEX].map(Expression::column).to_vec())
        };
        trees::union_all(
            branches
                .iter()
                .filter(|branch| branch.has_target && !branch.clauses.is_empty())
                .map(positions)
                .collect(),
        )
    }

    /// Applies the branches to the touched files, of which so many rows change. Returns how many rows the new files have.
    pub fn write(
        &self,
        transaction: &mut dyn RowLevelWrite,
        touched: &[usize],
        changed: u64,
        branches: &[Branch],
    ) -> Result<u64, Condition> {
        let copies = !self.target_files.merges_on_read();
        if copies {
            transaction.remove(touched);
        } else if let Some(positions) = self.changed_positions(branches) {
            check_written(
                transaction.mark_deleted(self.cx, touched, self.cx.resolve(&positions)?)?,
                changed,
            )?;
        }

        // The inputs of a union get equal shares of a stage's tasks. Copied rows are most of the work, so they
        // are written by a query of their own, in which they have all tasks.
        let bytes: u64 = touched.iter().map(|at| self.files[*at].size).sum();
        let is_large = bytes > small_bytes(&self.cx.functions.conf) as u64;
        let copies_apart = copies && is_large && transaction.takes_several_writes()?;
        let (copied, others): (Vec<_>, Vec<_>) =
            branches.iter().partition(|branch| copies_apart && branch.clauses.is_empty());

        // Readers of the feed take the files of a commit that only adds some for inserts.
        let has_feed = transaction.has_change_feed() && !touched.is_empty();
        let written = self.write_branches(transaction, &others, has_feed)?;
        Ok(written + self.write_branches(transaction, &copied, false)?)
    }

    /// Returns how many rows the new data files have.
    fn write_branches(
        &self,
        transaction: &mut dyn RowLevelWrite,
        branches: &[&Branch],
        has_feed: bool,
    ) -> Result<u64, Condition> {
        let mut columns = self.columns.clone();
        if self.target_files.has_row_lineage() {
            columns.extend(ROW_LINEAGE.map(|name| Field::new(name, DataType::Long, true)));
        }

        let copies = !self.target_files.merges_on_read();
        let outputs = branches
            .iter()
            .flat_map(|branch| branch.outputs(&columns, |field| self.old(&field.name), has_feed, copies));
        let Some(mut rows) = trees::union_all(outputs.collect()) else { return Ok(0) };
        let cx = self.cx;
        if has_feed {
            let (all, kind) = (self.computed_once(rows, RowOrder::Kept), || Expression::column(CHANGE_TYPE));
            let of_feed =
                self.columns.iter().map(|field| Expression::column(&field.name)).chain([kind()]).collect();
            let changes = cx.resolve(&project(filter(all.clone(), call("isnotnull", [kind()])), of_feed))?;
            transaction.write(cx, changes, FileKind::Changes)?;
            let is_new = trees::is_not_true(call("in", [kind(), text("delete"), text("update_preimage")]));
            rows = project(
                filter(all, is_new),
                columns.iter().map(|field| Expression::column(&field.name)).collect(),
            );
        }
        transaction.write(cx, cx.resolve(&rows)?, FileKind::Rewritten)
    }
}

/// Whether a condition gives the same answer each time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stability {
    Fixed,
    /// A database changes, and `LIMIT` and `row_number` choose freely among ties.
    HasSubquery,
    MarkedNondeterministic,
}

pub fn not_deterministic() -> Condition {
    let message =
        "the condition has to be deterministic; compute such values in the source of a MERGE instead";
    RowLevelError::NonDeterministic.condition(message)
}

/// What becomes of the fields that an assigned struct lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum MissingFields {
    Null,
    Refused,
}

/// The column that an assignment names, the names down to its field, and that one's type. The [`qualifier`] may stand in front.
pub fn locate<'c>(
    columns: &'c [Field],
    qualifier: &[String],
    parts: &[String],
) -> Option<(usize, Vec<String>, &'c DataType)> {
    let from = |start: usize| {
        let at = index_of(columns, parts.get(start)?)?;
        let (mut field, mut path) = (&columns[at], vec![columns[at].name.clone()]);
        for name in &parts[start + 1..] {
            let DataType::Struct(fields) = &field.data_type else { return None };
            field = &fields[index_of(fields, name)?];
            path.push(field.name.clone());
        }
        Some((at, path, &field.data_type))
    };

    let is_column = |at: usize| index_of(columns, &parts[at]).is_some();
    let follows_qualifier = |at: &usize| {
        let mut pairs = parts[..*at].iter().rev().zip(qualifier.iter().rev());
        // A catalog and a database may come before it, and a column may not.
        pairs.all(|(part, own)| part.to_lowercase() == own.to_lowercase())
            && is_column(*at)
            && (*at <= qualifier.len() || !is_column(0))
    };
    from((1..parts.len()).rfind(follows_qualifier).unwrap_or(0))
}

/// The target's alias, or else its own name.
pub fn qualifier<'a>(target: &'a Relation, table: &'a [String]) -> &'a [String] {
    if let Node::Alias { name, .. } = &target.node { name } else { table }
}

/// The struct with another value at this path.
fn with_field(old: Expression, data_type: &DataType, path: &[String], value: Expression) -> Expression {
    let (DataType::Struct(fields), [name, rest @ ..]) = (data_type, path) else { return value };
    let part = |field: &Field| {
        let own = trees::field_of(&old, &field.name);
        [
            text(&field.name),
            if field.name == *name { with_field(own, &field.data_type, rest, value.clone()) } else { own },
        ]
    };
    Expression::call("named_struct", fields.iter().flat_map(part).collect())
}

/// The last guard against a lost or doubled row: the queries of a statement have to agree.
pub fn check_written(written: u64, expected: u64) -> Result<(), Condition> {
    if written == expected {
        return Ok(());
    }
    let message = format!(
        "the statement has written {written} rows where it had counted {expected}, so nothing was changed; its conditions have to give \
         the same answer each time that they are evaluated"
    );
    Err(RowLevelError::NonDeterministic.condition(message))
}
