//! `MERGE`. The new rows come from three joins: matched rows, target rows without a match, and source rows without one. So each kind of
//! clause sees only the tables that it may name, and no join has to hold the target.

use super::predicate::{pin_subqueries, position, same_position};
use super::rewrite::{
    Branch, CLAUSE, Effect, MissingFields, NO_CLAUSE, Rewrite, Stability, check_written, locate,
    not_deterministic, qualifier,
};
use super::trees::{self, TRUE, call, count, filter, grouped, join, named, number, project};
use super::{RowLevelError, RowLevelWrite, Target, commit_after, generated};
use firesteel_lake::definition::index_of;
use firesteel_spark_files::FILE_NUMBER;
use firesteel_spark_lakes::lake::MergeRules;
use firesteel_spark_session::pinned_rows::RowOrder;
use firesteel_spark_session::tables::loosened;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{
    ColumnAssignment, Condition, DataType, Expression, Field, JoinKind, Merge, MergeAction, MergeClause,
    Node, Relation,
};
use std::collections::BTreeSet;

const ROW_ID: &str = "id of the row";
const SOURCE_ROW: &str = "id of the source's row";
const MATCHED_SOURCE_ROW: &str = "source of the match";
const STORED_CLAUSE: &str = "clause that was chosen";

type Clauses = Vec<(Option<Expression>, Effect)>;

#[derive(Default)]
struct Changed {
    updated: u64,
    deleted: u64,
    inserted: u64,
}

impl Changed {
    fn add(&mut self, clauses: &Clauses, clause: i64, rows: i64) {
        match usize::try_from(clause).ok().and_then(|at| clauses.get(at)) {
            Some((_, Effect::Delete)) => self.deleted += rows.unsigned_abs(),
            Some(_) => self.updated += rows.unsigned_abs(),
            None => {}
        }
    }
}

/// A statement whose clauses are resolved.
struct Merging<'a> {
    rewrite: &'a Rewrite<'a>,
    given_source: Relation,
    /// What the target is joined with.
    source: Relation,
    on: Expression,
    matched: Clauses,
    not_matched: Clauses,
    not_matched_by_source: Clauses,
    /// The identity columns whose values an `INSERT` generates.
    identities: Vec<String>,
    /// Of the conditions that several queries evaluate.
    stability: Stability,
    decisions: Option<Decisions>,
}

/// What conditions have said that may not say it again.
struct Decisions {
    /// The source's rows that have no match.
    source_alone: Relation,
    /// The position and the clause of each row of the target that has no match, and on which a clause acts.
    unmatched: Option<Relation>,
}

pub fn merge(cx: &StatementContext<'_>, table: Target, mut merge: Merge) -> Result<Output, Condition> {
    check_clauses(&merge)?;
    let Target { name, mut transaction } = table;
    drop_source_alias(&mut merge, || Ok(transaction.target_files(cx)?.columns()))?;

    let (source_columns, evolves) =
        (cx.resolve(&merge.source)?.fields(), merge.evolves_schema || transaction.evolves_by_default(cx));
    if evolves {
        evolve(transaction.as_mut(), &merge, qualifier(&merge.target, &name), &source_columns)?;
    }
    let evolution = evolves.then(|| transaction.merge_rules());
    let mut rewrite = Rewrite::new(cx, merge.target.clone(), name, transaction.as_mut())?;
    let mut merging = resolve_clauses(cx, &rewrite, merge.clone(), &source_columns, evolution)?;
    if let stability @ (Stability::HasSubquery | Stability::MarkedNondeterministic) = merging.stability {
        let stores_positions = rewrite.stores_positions(stability)?;
        if stores_positions {
            let id = call("monotonically_increasing_id", []);
            merge.source = trees::with_internal_column(merge.source, SOURCE_ROW, id);
        }
        merging = resolve_clauses(cx, &rewrite, merge, &source_columns, evolution)?;
        if stores_positions {
            merging.decide_once()?;
        }
    }

    let Changed { updated, deleted, inserted } = commit_after(cx, transaction.as_mut(), |transaction| {
        rewrite.if_consistent(merging.run(transaction))
    })?;
    transaction.output(&[
        ("num_affected_rows", updated + deleted + inserted),
        ("num_updated_rows", updated),
        ("num_deleted_rows", deleted),
        ("num_inserted_rows", inserted),
    ])
}

/// The rows on which the clauses may act, for a table that is changed row by row.
pub fn merge_branches(
    cx: &StatementContext<'_>,
    rewrite: &Rewrite<'_>,
    mut merge: Merge,
) -> Result<Vec<Branch>, Condition> {
    check_clauses(&merge)?;
    drop_source_alias(&mut merge, || Ok(rewrite.columns.clone()))?;
    if merge.evolves_schema {
        return Err(
            Condition::unsupported("schema evolution in a database").instead("ALTER TABLE … ADD COLUMN")
        );
    }
    let source_columns = cx.resolve(&merge.source)?.fields();
    let merging = resolve_clauses(cx, rewrite, merge, &source_columns, None)?;
    if merging.stability == Stability::MarkedNondeterministic {
        return Err(not_deterministic());
    }
    Ok(vec![
        merging.with_match(rewrite.all()?),
        merging.without_match(rewrite.all()?),
        merging.of_source_alone(rewrite.all()?),
    ])
}

fn resolve_clauses<'r>(
    cx: &StatementContext<'_>,
    rewrite: &'r Rewrite<'r>,
    mut merge: Merge,
    source_columns: &[Field],
    evolution: Option<MergeRules>,
) -> Result<Merging<'r>, Condition> {
    let clauses =
        merge.matched.iter_mut().chain(&mut merge.not_matched).chain(&mut merge.not_matched_by_source);
    let conditions = clauses.filter_map(|clause| clause.condition.as_mut()).chain([&mut merge.condition]);
    conditions.for_each(|holds| pin_subqueries(rewrite, holds));

    // Several queries read the source, which may give other rows each time.
    let (source, no_rows) = (rewrite.computed_once(merge.source, RowOrder::Kept), rewrite.only(&[])?);
    let stored = rewrite.target_files.stored_columns();
    let star = |column: &Field, inserts: bool| match index_of(source_columns, &column.name) {
        Some(at) => {
            let value =
                Expression::Column { parts: vec![source_columns[at].name.clone()], plan_id: source.plan_id };
            let completed = trees::with_old_fields(
                &value,
                &source_columns[at].data_type,
                &rewrite.old(&column.name),
                &column.data_type,
            );
            let value = completed.filter(|_| !inserts).unwrap_or(value);
            Some(Ok(ColumnAssignment { column: vec![column.name.clone()], value }))
        }
        None => {
            (evolution.is_none() && column.generation().is_none()).then(|| Err(not_in_source(&column.name)))
        }
    };
    let both = join(no_rows.clone(), source.clone(), JoinKind::Inner, &TRUE);
    let mut stability = rewrite.check_condition(&both, &merge.condition)?;
    let mut resolve = |clauses: Vec<MergeClause>, input: &Relation, inserts: bool| {
        let clause = |MergeClause { condition, action }| {
            if let Some(holds) = &condition {
                stability = stability.max(rewrite.check_condition(input, holds)?);
            }
            let assignments = match action {
                MergeAction::Delete => return Ok((condition, Effect::Delete)),
                MergeAction::Assign(assignments) => assignments,
                MergeAction::AssignAll => {
                    stored.iter().filter_map(|column| star(column, inserts)).collect::<Result<_, _>>()?
                }
            };
            let missing = match evolution {
                _ if inserts => MissingFields::Null,
                Some(rules) if rules.nulls_missing_fields => MissingFields::Null,
                _ => MissingFields::Refused,
            };
            let names_no_column = assignments.iter().any(|one| rewrite.locate(one).is_none());
            let values = rewrite.values(&assignments, input, missing).map_err(|error| {
                if names_no_column { RowLevelError::NotInSource.condition(error.message) } else { error }
            })?;
            Ok((
                condition,
                if inserts {
                    inserted(cx, rewrite, &assignments, values)?
                } else {
                    Effect::Update(generated::for_update(cx, rewrite, values)?)
                },
            ))
        };
        clauses.into_iter().map(clause).collect::<Result<Clauses, Condition>>()
    };
    let both = join(no_rows.clone(), source.clone(), JoinKind::Inner, &merge.condition);
    let matched = resolve(merge.matched, &both, false)?;
    let not_matched = resolve(merge.not_matched, &source, true)?;
    let not_matched_by_source = resolve(merge.not_matched_by_source, &no_rows, false)?;
    Ok(Merging {
        identities: generated_identities(cx, &stored, &not_matched)?,
        matched,
        not_matched,
        not_matched_by_source,
        stability,
        decisions: None,
        rewrite,
        given_source: source.clone(),
        source,
        on: merge.condition,
    })
}

fn generated_identities(
    cx: &StatementContext<'_>,
    columns: &[Field],
    clauses: &Clauses,
) -> Result<Vec<String>, Condition> {
    let mut names = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        let Some(identity) = column.identity() else { continue };
        let ids = Some(generated::next_ids(cx, &identity)?);
        if clauses.iter().any(|(_, effect)| matches!(effect, Effect::Insert(values) if values[index] == ids))
        {
            names.push(column.name.clone());
        }
    }
    Ok(names)
}

/// Delta takes `INSERT (s.id) VALUES (s.id)`, unless the target has a column `s`.
fn drop_source_alias(
    merge: &mut Merge,
    target_columns: impl FnOnce() -> Result<Vec<Field>, Condition>,
) -> Result<(), Condition> {
    let (Node::Alias { name, .. } | Node::Table { name, .. }) = &merge.source.node else { return Ok(()) };
    let Some(alias) = name.last() else { return Ok(()) };

    let mut prefixed = Vec::new();
    for clause in merge.matched.iter_mut().chain(&mut merge.not_matched) {
        if let MergeAction::Assign(all) = &mut clause.action {
            prefixed.extend(
                all.iter_mut()
                    .filter(|one| one.column.len() > 1 && one.column[0].eq_ignore_ascii_case(alias)),
            );
        }
    }

    if !prefixed.is_empty() && index_of(&target_columns()?, alias).is_none() {
        for assignment in prefixed {
            assignment.column.remove(0);
        }
    }
    Ok(())
}

/// A column that an `INSERT` leaves out gets its default, or the next identity.
fn inserted(
    cx: &StatementContext<'_>,
    rewrite: &Rewrite<'_>,
    assignments: &[ColumnAssignment],
    values: Vec<Option<Expression>>,
) -> Result<Effect, Condition> {
    if let Some(nested) =
        assignments.iter().find(|one| rewrite.locate(one).is_some_and(|(_, path, _)| path.len() > 1))
    {
        let message = format!("INSERT takes whole columns, and `{}` is a field", nested.column.join("."));
        return Err(RowLevelError::NestedInsert.condition(message));
    }
    let value = |(value, column): (Option<Expression>, &Field)| match value {
        None if column.default_sql().is_some() => cx.column_default(column).map(Some),
        None => column.identity().map(|identity| generated::next_ids(cx, &identity)).transpose(),
        value => generated::check_insertable(column).map(|()| value),
    };
    let columns = rewrite.target_files.stored_columns();
    let values = values.into_iter().zip(&columns).map(value).collect::<Result<_, _>>()?;
    let null = |column: &Field| trees::null(&loosened(&column.data_type));
    generated::with_checked_nulls(cx, &columns, values, null).map(Effect::Insert)
}

/// The same clauses, for rows that have the index of theirs in [`STORED_CLAUSE`].
fn by_stored_clause(clauses: &mut Clauses) {
    // Of a single one without a condition, the statement knows more.
    if !matches!(clauses[..], [(None, _)]) {
        for (index, (holds, _)) in (0..).zip(clauses) {
            *holds = Some(call("==", [Expression::column(STORED_CLAUSE), number(index)]));
        }
    }
}

impl Merging<'_> {
    /// Stores the matches and each row's clause. All later queries find them by the rows' positions.
    fn decide_once(&mut self) -> Result<(), Condition> {
        let rewrite = self.rewrite;
        let decided = || position().into_iter().chain([named(Expression::column(CLAUSE), STORED_CLAUSE)]);

        let pairs = join(rewrite.all()?, self.source.clone(), JoinKind::Inner, &self.on);
        let pairs = Branch { input: pairs, clauses: self.matched.clone(), has_target: true };
        let columns = decided().chain([named(Expression::column(SOURCE_ROW), MATCHED_SOURCE_ROW)]).collect();
        let matches = rewrite.computed_once(project(pairs.with_clause_column(), columns), RowOrder::Any);

        let same_source = call("==", [SOURCE_ROW, MATCHED_SOURCE_ROW].map(Expression::column));
        let source_alone = join(self.source.clone(), matches.clone(), JoinKind::LeftAnti, &same_source);
        self.source = join(self.source.clone(), matches, JoinKind::Inner, &same_source);
        self.on = same_position();
        by_stored_clause(&mut self.matched);

        let mut unmatched = None;
        if self.not_matched_by_source.iter().any(|(holds, _)| holds.is_some()) {
            let acts = call(">", [Expression::column(CLAUSE), number(NO_CLAUSE)]);
            let rows = filter(self.without_match(rewrite.all()?).with_clause_column(), acts);
            unmatched = Some(rewrite.computed_once(project(rows, decided().collect()), RowOrder::Any));
            by_stored_clause(&mut self.not_matched_by_source);
        }
        self.decisions = Some(Decisions { source_alone, unmatched });
        Ok(())
    }

    fn run(mut self, transaction: &mut dyn RowLevelWrite) -> Result<Changed, Condition> {
        let (rewrite, mut changed) = (self.rewrite, Changed::default());
        let source_rows = rewrite.count(self.given_source.clone())?;
        let has_only_matched = self.not_matched.is_empty() && self.not_matched_by_source.is_empty();
        if has_only_matched {
            let may_act = self.may_act_on_target()?;
            self.on = call("and", [self.on, may_act]);
        }

        let mut touched = self.touched_files(&mut changed)?;
        if self.matched.is_empty() {
            if !self.not_matched_by_source.is_empty() && transaction.merge_rules().counts_idle_matches {
                self.count_matches(rewrite.all()?, &mut changed)?;
            }
        } else if !touched.is_empty() {
            let acted_on = self.count_matches(rewrite.only(&touched)?, &mut changed)?;
            // A match on which no clause acts then touches no file.
            touched.retain(|file| !has_only_matched || acted_on.contains(file));
        }

        let (target, mut branches) = (rewrite.only(&touched)?, Vec::new());
        if !touched.is_empty() {
            transaction.check_removal()?;
            branches.push(self.without_match(target.clone()));
            branches.push(self.with_match(target.clone()));
        }
        if !self.not_matched.is_empty() {
            // With clauses for matched rows, all matches are in the touched files.
            let target = if self.matched.is_empty() { rewrite.all()? } else { target };
            branches.push(self.of_source_alone(target));
        }
        let changed_rows = changed.updated + changed.deleted;
        let written = rewrite.write(transaction, &touched, changed_rows, &branches)?;
        let kept = rewrite.copied_rows(&touched, changed_rows)? + changed.updated;
        changed.inserted =
            if self.not_matched.is_empty() { 0 } else { written.saturating_sub(kept).min(source_rows) };
        check_written(written, kept + changed.inserted)?;
        transaction.advance_identities(&self.identities, changed.inserted)?;
        transaction.record(&[
            ("numSourceRows", source_rows),
            ("numOutputRows", written),
            ("numTargetRowsUpdated", changed.updated),
            ("numTargetRowsDeleted", changed.deleted),
            ("numTargetRowsInserted", changed.inserted),
            ("numTargetRowsCopied", kept.saturating_sub(changed.updated)),
            ("numTargetFilesAdded", transaction.file_counts().0),
            ("numTargetFilesRemoved", transaction.file_counts().1),
        ]);
        Ok(changed)
    }

    /// What the clauses for matched rows ask of the target's row alone. Delta skips other rows, too, and
    /// so does not mind how many matches they have.
    fn may_act_on_target(&self) -> Result<Expression, Condition> {
        let no_rows = self.rewrite.only(&[])?;
        let is_of_target =
            |part: &&Expression| self.rewrite.resolves_alone(&filter(no_rows.clone(), (*part).clone()));
        let of_clause = |(holds, _): &(Option<Expression>, Effect)| {
            let parts = holds.iter().flat_map(conjuncts).filter(is_of_target).cloned();
            parts.reduce(|one, other| call("and", [one, other])).unwrap_or(TRUE)
        };
        Ok(self.matched.iter().map(of_clause).reduce(|one, other| call("or", [one, other])).unwrap_or(TRUE))
    }

    fn without_match(&self, target: Relation) -> Branch {
        let mut input = join(target, self.source.clone(), JoinKind::LeftAnti, &self.on);
        if let Some(Decisions { unmatched: Some(unmatched), .. }) = &self.decisions {
            input = join(input, unmatched.clone(), JoinKind::Left, &same_position());
        }
        Branch { input, clauses: self.not_matched_by_source.clone(), has_target: true }
    }

    fn of_source_alone(&self, target: Relation) -> Branch {
        let input = match &self.decisions {
            Some(decisions) => decisions.source_alone.clone(),
            None => join(self.source.clone(), target, JoinKind::LeftAnti, &self.on),
        };
        Branch { input, clauses: self.not_matched.clone(), has_target: false }
    }

    fn with_match(&self, target: Relation) -> Branch {
        // Several source rows may match a row that is only copied, or deleted whatever they say.
        let needs_source = !matches!(self.matched[..], [] | [(None, Effect::Delete)]);
        let kind = if needs_source { JoinKind::Inner } else { JoinKind::LeftSemi };
        Branch {
            input: join(target, self.source.clone(), kind, &self.on),
            clauses: self.matched.clone(),
            has_target: true,
        }
    }

    /// The files that have a matched row, or an unmatched one on which a clause acts. The latter rows are counted.
    fn touched_files(&self, changed: &mut Changed) -> Result<Vec<usize>, Condition> {
        let (rewrite, mut touched) = (self.rewrite, BTreeSet::new());
        if !self.matched.is_empty() {
            let matched = join(rewrite.all()?, self.source.clone(), JoinKind::LeftSemi, &self.on);
            let files = rewrite.numbers::<1>(&grouped(matched, &[FILE_NUMBER], vec![count()]))?;
            touched.extend(files.into_iter().map(|[file]| file as usize));
        }
        if !self.not_matched_by_source.is_empty() {
            let unmatched = self.without_match(rewrite.all()?).with_clause_column();
            for [file, clause, rows] in
                rewrite.numbers(&grouped(unmatched, &[FILE_NUMBER, CLAUSE], vec![count()]))?
            {
                changed.add(&self.not_matched_by_source, clause, rows);
                touched.extend((clause != NO_CLAUSE).then_some(file as usize));
            }
        }
        Ok(touched.into_iter().collect())
    }

    /// Fails if two source rows match one row of the target. Returns the files in which a clause acts.
    fn count_matches(&self, target: Relation, changed: &mut Changed) -> Result<BTreeSet<usize>, Condition> {
        let target = trees::with_internal_column(target, ROW_ID, call("monotonically_increasing_id", []));
        let mut matches = self.with_match(target.clone());
        if self.matched.is_empty() {
            matches.input = join(target, self.source.clone(), JoinKind::Inner, &self.on);
        }

        let least = |name: &str| named(call("min", [Expression::column(name)]), name);
        let of_row = vec![least(FILE_NUMBER), least(CLAUSE), named(count(), "matches")];
        let rows = grouped(matches.with_clause_column(), &[ROW_ID], of_row);
        let of_clause = vec![count(), call("max", [Expression::column("matches")])];

        let mut acted_on = BTreeSet::new();
        for [file, clause, rows, matches] in
            self.rewrite.numbers(&grouped(rows, &[FILE_NUMBER, CLAUSE], of_clause))?
        {
            if matches > 1 {
                let message = format!(
                    "{matches} source rows match one row of the target, so it is not clear which of them counts; remove the duplicates \
                     from the source first"
                );
                return Err(RowLevelError::SeveralMatches.condition(message));
            }
            changed.add(&self.matched, clause, rows);
            acted_on.extend((clause != NO_CLAUSE).then_some(file as usize));
        }
        Ok(acted_on)
    }
}

fn check_clauses(merge: &Merge) -> Result<(), Condition> {
    let kinds = [
        ("MATCHED", &merge.matched),
        ("NOT_MATCHED_BY_TARGET", &merge.not_matched),
        ("NOT_MATCHED_BY_SOURCE", &merge.not_matched_by_source),
    ];
    if kinds.iter().all(|(_, clauses)| clauses.is_empty()) {
        return Err(Condition::new("MERGE_WITHOUT_WHEN", "42601", "MERGE needs at least one WHEN clause"));
    }
    match kinds
        .iter()
        .find(|(_, clauses)| clauses.iter().rev().skip(1).any(|clause| clause.condition.is_none()))
    {
        Some((kind, _)) => {
            let message = "of several WHEN clauses of one kind, only the last can be without a condition";
            Err(Condition::new(format!("NON_LAST_{kind}_CLAUSE_OMIT_CONDITION"), "42613", message))
        }
        None => Ok(()),
    }
}

/// Schema evolution: the table gets the source's columns and fields that a clause assigns.
fn evolve(
    transaction: &mut dyn RowLevelWrite,
    merge: &Merge,
    qualifier: &[String],
    source: &[Field],
) -> Result<(), Condition> {
    let assigned_by = |counts: fn(&ColumnAssignment) -> bool| {
        let assigned_part = |column: &Field| {
            let mut paths = Vec::new();
            for clause in merge.matched.iter().chain(&merge.not_matched) {
                match &clause.action {
                    MergeAction::Delete => {}
                    MergeAction::AssignAll => paths.push(vec![column.name.clone()]),
                    MergeAction::Assign(all) => {
                        paths.extend(all.iter().filter(|one| counts(one)).filter_map(|one| {
                            Some(locate(std::slice::from_ref(column), qualifier, &one.column)?.1)
                        }))
                    }
                }
            }
            pruned(column, &Vec::from_iter(paths.iter().map(Vec::as_slice)))
        };
        Vec::from_iter(source.iter().filter_map(assigned_part))
    };
    transaction.evolve(&assigned_by(|_| true), &assigned_by(is_copy))
}

/// The parts of a field to which these paths lead; `None` if none begins with its name.
fn pruned(field: &Field, paths: &[&[String]]) -> Option<Field> {
    let below =
        Vec::from_iter(paths.iter().filter_map(|path| path.strip_prefix(std::slice::from_ref(&field.name))));
    match &field.data_type {
        _ if below.is_empty() => None,
        DataType::Struct(fields) if below.iter().all(|path| !path.is_empty()) => {
            let fields = fields.iter().filter_map(|field| pruned(field, &below)).collect();
            Some(Field { data_type: DataType::Struct(fields), ..field.clone() })
        }
        _ => Some(field.clone()),
    }
}

/// The operands of `a AND b AND …`.
fn conjuncts(holds: &Expression) -> Vec<&Expression> {
    match holds {
        Expression::Function { name, arguments, .. } if name == "and" => {
            arguments.iter().flat_map(conjuncts).collect()
        }
        _ => vec![holds],
    }
}

/// `SET t.price = s.price`
fn is_copy(assignment: &ColumnAssignment) -> bool {
    let last = |parts: &[String]| parts.last().map(|name| name.to_lowercase());
    matches!(&assignment.value, Expression::Column { parts, .. } if last(parts) == last(&assignment.column))
}

fn not_in_source(column: &str) -> Condition {
    let message =
        format!("* assigns every column of the table, and the source has no `{column}`; list the columns");
    RowLevelError::NotInSource.condition(message)
}
