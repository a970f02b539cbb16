//! Sums, differences and products of decimals whose values have 64 bits. Those cannot leave 128, so nothing is checked but that.
//! Nor is anything checked where an integer becomes a decimal that has room for all of its type.

use arrow::array::{Array, ArrayRef, AsArray, Datum, Decimal128Array, RecordBatch};
use arrow::buffer::NullBuffer;
use arrow::compute::kernels::numeric::{add, mul, sub};
use arrow::datatypes::{DataType, Decimal128Type, FieldRef, Int32Type, Int64Type, Schema};
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, Operator};
use datafusion::physical_expr::expressions::{BinaryExpr, CastExpr, LambdaExpr};
use datafusion::physical_expr::{PhysicalExpr, PhysicalExprRef};
use datafusion::physical_expr_common::datum::apply;
use std::fmt;
use std::sync::Arc;

/// The expression with [`Narrow`] arithmetic; `None` if it has none of decimals.
pub fn narrow(expr: &PhysicalExprRef, schema: &Schema) -> Result<Option<PhysicalExprRef>> {
    // The body of a lambda has a schema of its own.
    if expr.exists(|part| Ok(part.is::<LambdaExpr>()))? {
        return Ok(None);
    }
    let mut is_changed = false;
    let changed = Arc::clone(expr).transform_up(|part| {
        let narrow = Narrow::of(&part, schema).map(|narrow| Arc::new(narrow) as PhysicalExprRef);
        let Some(narrow) = narrow.or_else(|| Some(Arc::new(Widened::of(&part, schema)?))) else {
            return Ok(Transformed::no(part));
        };
        is_changed = true;
        Ok(Transformed::yes(narrow))
    });
    Ok(is_changed.then_some(changed.data()?))
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Narrow {
    sides: [PhysicalExprRef; 2],
    operator: Operator,
    /// What brings each side to the result's scale, with the sign of a difference.
    factors: [i64; 2],
    field: FieldRef,
}

impl Narrow {
    fn of(expr: &PhysicalExprRef, schema: &Schema) -> Option<Self> {
        let binary = expr.downcast_ref::<BinaryExpr>()?;
        let operator = Some(*binary.op())
            .filter(|op| matches!(op, Operator::Plus | Operator::Minus | Operator::Multiply))?;
        let scale = |expr: &PhysicalExprRef| match expr.data_type(schema).ok()? {
            DataType::Decimal128(_, scale) => Some(i32::from(scale)),
            _ => None,
        };
        let (left, right, result) = (scale(binary.left())?, scale(binary.right())?, scale(expr)?);
        let factor = |scale: i32| 10i64.checked_pow((result - scale).try_into().ok()?);
        let factors = match operator {
            Operator::Multiply => (result == left + right).then_some([1, 1])?,
            Operator::Plus => [factor(left)?, factor(right)?],
            _ => [factor(left)?, -factor(right)?],
        };
        let sides = [Arc::clone(binary.left()), Arc::clone(binary.right())];
        Some(Self { sides, operator, factors, field: expr.return_field(schema).ok()? })
    }

    /// `None` if a value is wider, or a constant is NULL.
    fn compute(&self, left: &dyn Datum, right: &dyn Datum) -> Option<ArrayRef> {
        let (left, right) = (Side::of(left)?, Side::of(right)?);
        let [of_left, of_right] = self.factors;
        let times = |one: i64, other: i64| i128::from(one).wrapping_mul(other.into());
        let values = match (self.operator, self.factors) {
            (Operator::Multiply, _) => each(&left, &right, times),
            (_, [1, 1]) => each(&left, &right, |left, right| i128::from(left).wrapping_add(right.into())),
            _ => each(&left, &right, |left, right| times(left, of_left).wrapping_add(times(right, of_right))),
        }?;
        let result = Decimal128Array::new(values.into(), NullBuffer::union(left.nulls(), right.nulls()));
        Some(Arc::new(result.with_data_type(self.field.data_type().clone())))
    }
}

enum Side<'a> {
    Constant(i128),
    Column(&'a Decimal128Array),
}

impl<'a> Side<'a> {
    fn of(datum: &'a dyn Datum) -> Option<Self> {
        let (array, is_constant) = datum.get();
        let array = array.as_primitive_opt::<Decimal128Type>()?;
        if is_constant {
            array.is_valid(0).then(|| Self::Constant(array.value(0)))
        } else {
            Some(Self::Column(array))
        }
    }

    fn nulls(&self) -> Option<&NullBuffer> {
        match self {
            Self::Constant(_) => None,
            Self::Column(array) => array.nulls(),
        }
    }
}

fn each(left: &Side, right: &Side, compute: impl Fn(i64, i64) -> i128) -> Option<Vec<i128>> {
    let mut wide = 0;
    let mut one = |left: i128, right: i128| {
        let beyond = |value: i128| (value >> 64) as i64 ^ (value as i64 >> 63);
        wide |= beyond(left) | beyond(right);
        compute(left as i64, right as i64)
    };
    let values = match (left, right) {
        (Side::Column(left), Side::Column(right)) if left.len() == right.len() => {
            left.values().iter().zip(right.values().iter()).map(|(left, right)| one(*left, *right)).collect()
        }
        (Side::Column(left), Side::Constant(right)) => {
            left.values().iter().map(|left| one(*left, *right)).collect()
        }
        (Side::Constant(left), Side::Column(right)) => {
            right.values().iter().map(|right| one(*left, *right)).collect()
        }
        _ => return None,
    };
    (wide == 0).then_some(values)
}

impl fmt::Display for Narrow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({} {} {})", self.sides[0], self.operator, self.sides[1])
    }
}

impl PhysicalExpr for Narrow {
    fn return_field(&self, _: &Schema) -> Result<FieldRef> {
        Ok(Arc::clone(&self.field))
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        apply(&self.sides[0].evaluate(batch)?, &self.sides[1].evaluate(batch)?, |left, right| {
            match (self.compute(left, right), self.operator) {
                (Some(result), _) => Ok(result),
                (None, Operator::Plus) => add(left, right),
                (None, Operator::Minus) => sub(left, right),
                (None, _) => mul(left, right),
            }
        })
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        self.sides.iter().collect()
    }

    fn with_new_children(self: Arc<Self>, children: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        match children.try_into() {
            Ok(sides) => Ok(Arc::new(Self { sides, ..Self::clone(&self) })),
            Err(children) => internal_err!("{} sides of {}", children.len(), self.operator),
        }
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A cast of integers to decimals that cannot fail.
#[derive(Debug, Clone, Eq)]
struct Widened {
    integers: PhysicalExprRef,
    /// Ten to the power of the scale.
    factor: i64,
    field: FieldRef,
}

impl PartialEq for Widened {
    fn eq(&self, other: &Self) -> bool {
        self.integers.eq(&other.integers) && self.field == other.field
    }
}

impl std::hash::Hash for Widened {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        (&self.integers, &self.field).hash(state);
    }
}

impl Widened {
    fn of(expr: &PhysicalExprRef, schema: &Schema) -> Option<Self> {
        let cast = expr.downcast_ref::<CastExpr>()?;
        let DataType::Decimal128(precision, scale) = *cast.cast_type() else { return None };
        let digits = match cast.expr().data_type(schema).ok()? {
            DataType::Int32 => 10,
            DataType::Int64 => 19,
            _ => return None,
        };
        let factor = 10i64.checked_pow(scale.try_into().ok()?)?;
        let field = expr.return_field(schema).ok()?;
        (i32::from(precision) - i32::from(scale) >= digits).then(|| Self {
            integers: Arc::clone(cast.expr()),
            factor,
            field,
        })
    }
}

impl fmt::Display for Widened {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CAST({} AS {})", self.integers, self.field.data_type())
    }
}

impl PhysicalExpr for Widened {
    fn return_field(&self, _: &Schema) -> Result<FieldRef> {
        Ok(Arc::clone(&self.field))
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        let integers = self.integers.evaluate(batch)?;
        let ColumnarValue::Array(array) = &integers else {
            return integers.cast_to(self.field.data_type(), None);
        };
        let scaled = |integer: i64| i128::from(integer).wrapping_mul(self.factor.into());
        let decimals: Decimal128Array =
            match (array.as_primitive_opt::<Int32Type>(), array.as_primitive_opt::<Int64Type>()) {
                (Some(integers), _) => integers.unary(|integer| scaled(integer.into())),
                (_, Some(integers)) => integers.unary(scaled),
                _ => return integers.cast_to(self.field.data_type(), None),
            };
        Ok(ColumnarValue::Array(Arc::new(decimals.with_data_type(self.field.data_type().clone()))))
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        vec![&self.integers]
    }

    fn with_new_children(self: Arc<Self>, children: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        match <[PhysicalExprRef; 1]>::try_from(children) {
            Ok([integers]) => Ok(Arc::new(Self { integers, ..Self::clone(&self) })),
            Err(children) => internal_err!("{} arguments of a cast", children.len()),
        }
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
