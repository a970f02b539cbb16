//! Expressions that evaluate an operand only for some rows, and expressions of any depth. The README has the steps.

mod evaluate;
mod failure;
mod folded;
mod guards;
mod lazy;
mod lowering;
mod nodes;
mod program;

pub use evaluate::with_lazy_operands;
pub use failure::{Infallible, may_fail, operation_may_fail};
pub use folded::{FoldDeepExpressions, LEVELS_MAX, bind, folded_early, parameter};
pub use guards::{Guards, LazyConditionals, is_cheap_to_repeat, unless_null, without_null_guard};
pub use lazy::{LazyKind, eager_parts, only_where};
pub use lowering::{LastRewrite, lowered, physical_expr};
pub use program::{conjuncts, register_for_tasks};
