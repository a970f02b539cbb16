//! Conditions that drop rows before other columns are decoded. They only advise: the operators above the scan decide again. So one that
//! drops little, or fails, is just left out.

use super::few_keys::FewKeys;
use crate::decode::{Column, Selection};
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::physical_expr::expressions::{Column as ColumnExpr, DynamicFilterPhysicalExpr, InListExpr};
use datafusion::physical_expr::utils::{collect_columns, conjunction, split_conjunction};
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr};
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::joins::HashTableLookupExpr;
use firesteel_operators::HASH_LOOKUP;
use std::collections::BTreeMap;
use std::sync::Arc;

/// So many rows of a row group tell whether a filter is worth its work there.
const TRIAL_ROWS: usize = 4096;
const PASSING_MAX: f64 = 0.75;
/// Entries of a dictionary that are tested at once.
const ENTRIES: usize = 8192;

/// A condition that looks at nothing but a row's values.
pub trait RowTest: Send + Sync {
    /// Of the table.
    fn columns(&self) -> &[usize];

    /// The batch has these columns.
    fn passing(&self, batch: &RecordBatch) -> Result<BooleanBuffer>;
}

struct Condition {
    columns: Vec<usize>,
    expr: PhysicalExprRef,
}

impl Condition {
    /// `None` if it looks at no column.
    fn test(expr: PhysicalExprRef) -> Result<Option<Arc<dyn RowTest>>> {
        let columns = columns_of(&expr);
        let expr = over(expr, &columns)?;
        Ok((!columns.is_empty()).then(|| Arc::new(Self { columns, expr }) as _))
    }
}

impl RowTest for Condition {
    fn columns(&self) -> &[usize] {
        &self.columns
    }

    fn passing(&self, batch: &RecordBatch) -> Result<BooleanBuffer> {
        let answers = self.expr.evaluate(batch)?.into_array(batch.num_rows())?;
        let Some(answers) = answers.as_boolean_opt() else {
            return internal_err!("{} is no condition", self.expr);
        };
        Ok(match arrow::array::Array::nulls(answers) {
            Some(nulls) => answers.values() & nulls.inner(),
            None => answers.values().clone(),
        })
    }
}

fn tests_join_keys(condition: &PhysicalExprRef) -> bool {
    condition.is::<HashTableLookupExpr>()
        || condition.is::<InListExpr>()
        || condition.downcast_ref::<ScalarFunctionExpr>().is_some_and(|call| call.name() == HASH_LOOKUP)
}

fn columns_of(expr: &PhysicalExprRef) -> Vec<usize> {
    let mut columns: Vec<usize> = collect_columns(expr).iter().map(ColumnExpr::index).collect();
    columns.sort_unstable();
    columns.dedup();
    columns
}

/// For batches that have only these of the table's columns.
pub fn over(expr: PhysicalExprRef, columns: &[usize]) -> Result<PhysicalExprRef> {
    expr.transform_up(|part| {
        let Some(column) = part.downcast_ref::<ColumnExpr>() else { return Ok(Transformed::no(part)) };
        let at = columns.iter().position(|known| *known == column.index());
        let at = at.ok_or_else(|| internal_datafusion_err!("{column} is not read"))?;
        Ok(Transformed::yes(Arc::new(ColumnExpr::new(column.name(), at)) as _))
    })
    .data()
}

/// Rows that were asked about, and those that passed.
#[derive(Default, Clone, Copy)]
struct Tally {
    seen: usize,
    passed: usize,
}

impl Tally {
    /// A half, before anything is known.
    fn passing(self) -> f64 {
        (self.passed + 1) as f64 / (self.seen + 2) as f64
    }
}

pub struct Filter {
    /// `None` while there is nothing to ask.
    test: Option<Arc<dyn RowTest>>,
    /// What a join or a sort changes while the scan runs, and its last generation.
    dynamic: Option<(PhysicalExprRef, Option<u64>)>,
    table: SchemaRef,
    /// Of the test's columns.
    schema: SchemaRef,
    of_file: Tally,
    of_group: Tally,
    /// For each entry of the row group's dictionary, and NULL.
    verdicts: Option<Vec<bool>>,
    has_changed: bool,
    is_resting: bool,
}

impl Filter {
    /// Parts that look at the same columns are one filter.
    pub fn of_predicate(predicate: Option<&PhysicalExprRef>, table: &SchemaRef) -> Result<Vec<Self>> {
        let (mut filters, mut fixed) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for part in predicate.into_iter().flat_map(split_conjunction).filter(|part| !is_volatile(part)) {
            match part.is::<DynamicFilterPhysicalExpr>() {
                true => filters.push(Self { dynamic: Some((Arc::clone(part), None)), ..Self::new(table) }),
                false => fixed.entry(columns_of(part)).or_default().push(Arc::clone(part)),
            }
        }
        for parts in fixed.into_values() {
            filters.extend(Condition::test(conjunction(parts))?.map(|test| Self::of_test(test, table)));
        }
        Ok(filters)
    }

    pub fn of_test(test: Arc<dyn RowTest>, table: &SchemaRef) -> Self {
        let mut filter = Self::new(table);
        filter.set(Some(test));
        filter
    }

    fn new(table: &SchemaRef) -> Self {
        Self {
            test: None,
            dynamic: None,
            table: Arc::clone(table),
            schema: Arc::clone(table),
            of_file: Tally::default(),
            of_group: Tally::default(),
            verdicts: None,
            has_changed: false,
            is_resting: false,
        }
    }

    fn set(&mut self, test: Option<Arc<dyn RowTest>>) {
        let columns = test.iter().flat_map(|test| test.columns());
        let fields: Vec<_> =
            columns.map(|column| self.table.field(*column).clone().with_nullable(true)).collect();
        (self.schema, self.test) = (Arc::new(Schema::new(fields)), test);
        self.begin_group();
    }

    /// Rows that lie together are often alike, so each row group gives a filter a new chance.
    pub fn begin_group(&mut self) {
        (self.of_group, self.verdicts, self.has_changed, self.is_resting) =
            (Tally::default(), None, false, false);
    }

    /// Takes what a dynamic filter says by now.
    pub fn refresh(&mut self) -> Result<()> {
        let Some((expr, known)) = &mut self.dynamic else { return Ok(()) };
        let (Some(dynamic), generation) =
            (expr.downcast_ref::<DynamicFilterPhysicalExpr>(), expr.snapshot_generation())
        else {
            return Ok(());
        };
        if known.replace(generation) == Some(generation) {
            return Ok(());
        }
        // A join's bounds add nothing to its keys.
        let current = dynamic.current()?;
        let keys = split_conjunction(&current).into_iter().find(|part| tests_join_keys(part));
        let has_changed = self.test.is_some();
        self.set(match keys.and_then(FewKeys::of) {
            Some(keys) => Some(Arc::new(keys)),
            None => Condition::test(Arc::clone(keys.unwrap_or(&current)))?,
        });
        self.has_changed = has_changed;
        Ok(())
    }

    /// The table's columns that it looks at now.
    pub fn columns(&self) -> &[usize] {
        self.test.as_ref().filter(|_| !self.is_resting).map_or(&[], |test| test.columns())
    }

    /// The lower, the earlier it is asked: work for each row that it drops. No clock has a part in that, so runs are alike.
    pub fn rank(&self, bytes_per_row: impl Fn(usize) -> f64) -> f64 {
        let cost: f64 = self.columns().iter().map(|column| 2.0 + bytes_per_row(*column)).sum();
        cost / (1.0 - self.of_file.passing())
    }

    /// `columns` are its own, and loaded. `windows_left`: of the row group, with this one.
    pub fn apply(
        &mut self,
        columns: &[&Column],
        selection: &mut Selection,
        windows_left: usize,
    ) -> Result<()> {
        let (before, expected) = (selection.len(), selection.len() * windows_left);
        let coded = match columns {
            [column] => column.codes().map(|codes| (column, codes)),
            _ => None,
        };
        if let Some((column, codes)) = coded
            && self.verdicts.is_none()
            && !self.has_changed
            && codes * 2 <= expected
        {
            self.verdicts = self.ask_dictionary(column, codes)?;
        }
        let by_dictionary = coded.zip(self.verdicts.as_ref());
        if let Some(((column, _), verdicts)) = by_dictionary {
            column.keep(verdicts, selection);
        } else {
            let arrays = columns.iter().map(|column| column.array(selection)).collect::<Result<_, _>>()?;
            if let Some(passing) = self.ask(arrays) {
                selection.keep(&passing);
            }
        }
        for tally in [&mut self.of_file, &mut self.of_group] {
            (tally.seen, tally.passed) = (tally.seen + before, tally.passed + selection.len());
        }
        // A look-up costs less than the copy that a filter above would make of the rows that pass.
        let passing_max = if coded.is_some() && self.verdicts.is_some() { 0.999 } else { PASSING_MAX };
        self.is_resting = self.of_group.seen >= TRIAL_ROWS && self.of_group.passing() > passing_max;
        Ok(())
    }

    fn ask_dictionary(&mut self, column: &Column, codes: usize) -> Result<Option<Vec<bool>>> {
        let mut verdicts = Vec::with_capacity(codes + 1);
        for first in (0..=codes).step_by(ENTRIES) {
            let entries = column.entries(first..(first + ENTRIES).min(codes + 1))?;
            let Some(passing) = self.ask(vec![entries]) else { return Ok(None) };
            verdicts.extend(passing.iter());
        }
        Ok(Some(verdicts))
    }

    /// An error may be of a row that another condition would have dropped first: whether it counts is decided above.
    fn ask(&mut self, arrays: Vec<ArrayRef>) -> Option<BooleanBuffer> {
        let batch = RecordBatch::try_new(Arc::clone(&self.schema), arrays).ok();
        let passing = batch.and_then(|batch| self.test.as_ref()?.passing(&batch).ok());
        if passing.is_none() {
            (self.test, self.dynamic) = (None, None);
        }
        passing
    }
}
