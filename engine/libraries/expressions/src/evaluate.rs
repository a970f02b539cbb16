//! Evaluates each operand of a lazy call once, for the rows that those before it have left undecided.

use crate::lazy::LazyKind;
use datafusion::arrow::array::{Array, ArrayRef, BooleanArray, RecordBatch, new_empty_array, new_null_array};
use datafusion::arrow::buffer::BooleanBuffer;
use datafusion::arrow::compute::{and_kleene, cast, filter_record_batch, interleave, or_kleene};
use datafusion::arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::common::cast::as_boolean_array;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::ColumnarValue;
use datafusion::physical_expr::{PhysicalExpr, PhysicalExprRef, ScalarFunctionExpr};
use std::fmt;
use std::sync::Arc;

/// Makes the lazy calls of an expression lazy. The result stays in this process: it cannot be encoded.
pub fn with_lazy_operands(expr: PhysicalExprRef) -> Result<PhysicalExprRef> {
    let replaced = expr.transform_up(|part| {
        let Some(call) = part.downcast_ref::<ScalarFunctionExpr>() else { return Ok(Transformed::no(part)) };
        let Some(kind) = LazyKind::of_function(call.fun()) else { return Ok(Transformed::no(part)) };

        let field = call.return_field(&Schema::empty())?;
        Ok(Transformed::yes(Arc::new(LazyExpr::new(kind, call.args().to_vec(), field)) as _))
    })?;
    Ok(replaced.data)
}

#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct LazyExpr {
    kind: LazyKind,
    operands: Vec<PhysicalExprRef>,
    field: FieldRef,
}

impl LazyExpr {
    pub fn new(kind: LazyKind, operands: Vec<PhysicalExprRef>, field: FieldRef) -> Self {
        Self { kind, operands, field }
    }

    pub fn is_conjunction(&self) -> bool {
        matches!(self.kind, LazyKind::And | LazyKind::AllTrue)
    }

    fn case(&self, batch: &RecordBatch) -> Result<ArrayRef> {
        let mut choices = Choices::new(batch, self.field.data_type());
        for branch in self.operands.chunks(2) {
            let chosen = match branch {
                [condition, _] => is_true(&truth_values(condition.evaluate(&choices.open)?, choices.len())?),
                _ => BooleanBuffer::new_set(choices.len()),
            };
            if let Some(value) = branch.last().filter(|_| chosen.count_set_bits() > 0) {
                let values = value.evaluate(&filtered(&choices.open, &chosen)?)?;
                choices.choose(&chosen, values, Layout::ChosenRows)?;
            }
            if choices.len() == 0 {
                break;
            }
        }
        choices.finish()
    }

    fn coalesce(&self, batch: &RecordBatch) -> Result<ArrayRef> {
        let mut choices = Choices::new(batch, self.field.data_type());
        for operand in &self.operands {
            let values = operand.evaluate(&choices.open)?;
            let chosen = match &values {
                ColumnarValue::Scalar(value) if value.is_null() => continue,
                ColumnarValue::Scalar(_) => None,
                ColumnarValue::Array(values) => values.logical_nulls().map(|nulls| nulls.into_inner()),
            };

            let chosen = chosen.unwrap_or_else(|| BooleanBuffer::new_set(choices.len()));
            choices.choose(&chosen, values, Layout::OpenRows)?;
            if choices.len() == 0 {
                break;
            }
        }
        choices.finish()
    }

    /// `AND` or `OR`.
    fn connect(&self, batch: &RecordBatch) -> Result<ArrayRef> {
        let rows = batch.num_rows();
        let mut result = BooleanArray::from(vec![self.kind != LazyKind::Or; rows]);
        for operand in &self.operands {
            let undecided = match self.kind {
                LazyKind::Or => !&is_true(&result),
                _ => {
                    result.nulls().map_or(result.values().clone(), |nulls| result.values() | &!nulls.inner())
                }
            };
            if undecided.count_set_bits() == 0 {
                break;
            }

            let values = operand.evaluate_selection(batch, &BooleanArray::new(undecided, None))?;
            let values = truth_values(values, rows)?;
            result = match self.kind {
                LazyKind::Or => or_kleene(&result, &values)?,
                LazyKind::AllTrue => BooleanArray::new(result.values() & &is_true(&values), None),
                _ => and_kleene(&result, &values)?,
            };
        }
        Ok(Arc::new(result))
    }
}

fn truth_values(values: ColumnarValue, rows: usize) -> Result<BooleanArray> {
    let values = cast(&values.into_array(rows)?, &DataType::Boolean)?;
    Ok(as_boolean_array(&values)?.clone())
}

fn is_true(values: &BooleanArray) -> BooleanBuffer {
    values.nulls().map_or(values.values().clone(), |nulls| values.values() & nulls.inner())
}

fn filtered(batch: &RecordBatch, kept: &BooleanBuffer) -> Result<RecordBatch> {
    if kept.count_set_bits() == kept.len() {
        return Ok(batch.clone());
    }
    Ok(filter_record_batch(batch, &BooleanArray::new(kept.clone(), None))?)
}

/// For which rows an array has values.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    ChosenRows,
    OpenRows,
}

/// The values of a batch's rows, as far as they are decided.
struct Choices<'a> {
    data_type: &'a DataType,
    /// The undecided rows.
    open: RecordBatch,
    /// Their indexes in the whole batch.
    open_rows: Vec<usize>,
    /// The first holds the NULL of the rows that stay undecided.
    arrays: Vec<ArrayRef>,
    /// For each row of the whole batch, one of the arrays and an index in it.
    sources: Vec<(usize, usize)>,
    /// Set if one operand has given all values.
    whole: Option<ArrayRef>,
}

impl<'a> Choices<'a> {
    fn new(batch: &RecordBatch, data_type: &'a DataType) -> Self {
        Self {
            data_type,
            open: batch.clone(),
            open_rows: (0..batch.num_rows()).collect(),
            arrays: vec![new_null_array(data_type, 1)],
            sources: vec![(0, 0); batch.num_rows()],
            whole: None,
        }
    }

    /// How many rows are undecided.
    fn len(&self) -> usize {
        self.open_rows.len()
    }

    /// Decides some of the open rows.
    fn choose(&mut self, chosen: &BooleanBuffer, values: ColumnarValue, layout: Layout) -> Result<()> {
        if chosen.count_set_bits() == self.sources.len() {
            self.whole = Some(cast(&values.into_array(self.sources.len())?, self.data_type)?);
            self.open_rows.clear();
            return Ok(());
        }

        let is_scalar = matches!(values, ColumnarValue::Scalar(_));
        for (rank, open_index) in chosen.set_indices().enumerate() {
            let index = if layout == Layout::ChosenRows { rank } else { open_index };
            self.sources[self.open_rows[open_index]] = (self.arrays.len(), if is_scalar { 0 } else { index });
        }
        self.arrays.push(cast(&values.into_array(1)?, self.data_type)?);

        let rest = !chosen;
        self.open_rows = rest.set_indices().map(|open_index| self.open_rows[open_index]).collect();
        self.open = filtered(&self.open, &rest)?;
        Ok(())
    }

    fn finish(self) -> Result<ArrayRef> {
        let arrays = Vec::from_iter(self.arrays.iter().map(AsRef::as_ref));
        match self.whole {
            Some(values) => Ok(values),
            None => Ok(interleave(&arrays, &self.sources)?),
        }
    }
}

impl fmt::Display for LazyExpr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operands = Vec::from_iter(self.operands.iter().map(ToString::to_string));
        write!(f, "{}({})", self.kind.name(), operands.join(", "))
    }
}

impl PhysicalExpr for LazyExpr {
    fn return_field(&self, _input: &Schema) -> Result<FieldRef> {
        Ok(Arc::clone(&self.field))
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        let values = match self.kind {
            _ if batch.num_rows() == 0 => new_empty_array(self.field.data_type()),
            LazyKind::Case => self.case(batch)?,
            LazyKind::Coalesce => self.coalesce(batch)?,
            LazyKind::And | LazyKind::Or | LazyKind::AllTrue => self.connect(batch)?,
        };
        Ok(ColumnarValue::Array(values))
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        self.operands.iter().collect()
    }

    fn with_new_children(self: Arc<Self>, operands: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        Ok(Arc::new(Self::new(self.kind, operands, Arc::clone(&self.field))))
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
