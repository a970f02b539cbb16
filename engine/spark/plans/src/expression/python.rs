//! Calls of Python functions. In an expression a call is only a mark: an operator takes its place before the plan is made
//! (`relation/python.rs`).

use super::names::call_text;
use super::{Names, Value, long};
use crate::faults::{Fault, Result};
use crate::lower::place_among;
use crate::resolve::Resolver;
use crate::scope::new_id;
use arrow::datatypes::DataType as Arrow;
use datafusion::common::{ScalarValue, plan_err};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility, WindowFrame,
    WindowFrameBound, WindowFrameUnits,
};
use firesteel_spark_functions::{self as functions, Over, Typed, arrow_type};
use firesteel_spark_tree::{Condition, DataType, Expression, PythonFunction, PythonKind};
use std::hash::{Hash, Hasher};
use std::sync::{Arc, LazyLock};

/// What a JVM's aggregator does: rows to a result, rows to buffers, or buffers to a result.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum AggregateMode {
    Complete,
    Partial,
    Final,
}

#[derive(Debug, Clone, PartialEq)]
pub struct PythonCall {
    pub function: Arc<PythonFunction>,
    /// Of all arguments of the mark.
    pub types: Vec<DataType>,
    /// Of the function's own arguments: the names of those that have one.
    pub keywords: Vec<Option<String>>,
    pub returns: DataType,
    /// For a window: how many of the arguments are the keys of its partitions. They come first.
    pub window_keys: Option<usize>,
    /// The last argument says for which rows the function is called.
    pub is_guarded: bool,
    /// Of a JVM's function in the condition of a filter: the columns that its arguments read.
    pub checked_columns: Option<Vec<String>>,
    pub mode: AggregateMode,
    /// Tells apart calls that look alike and may answer differently.
    occasion: Option<String>,
}

impl Eq for PythonCall {}

impl Hash for PythonCall {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.function.name.hash(state);
    }
}

impl PythonCall {
    pub fn of(expr: &Expr) -> Option<(&Self, &[Expr])> {
        let Expr::ScalarFunction(call) = expr else { return None };
        Some((call.func.inner().downcast_ref::<Self>()?, &call.args))
    }
}

impl ScalarUDFImpl for PythonCall {
    fn name(&self) -> &str {
        "python"
    }

    fn signature(&self) -> &Signature {
        // Volatile, so that nobody tries to fold it.
        static ANY: LazyLock<Signature> = LazyLock::new(|| Signature::user_defined(Volatility::Volatile));
        &ANY
    }

    fn coerce_types(&self, types: &[Arrow]) -> datafusion::error::Result<Vec<Arrow>> {
        Ok(types.to_vec())
    }

    fn return_type(&self, _types: &[Arrow]) -> datafusion::error::Result<Arrow> {
        Ok(arrow_type(&self.returns))
    }

    fn invoke_with_args(&self, _args: ScalarFunctionArgs) -> datafusion::error::Result<ColumnarValue> {
        plan_err!("{}", misplaced(&self.function.name, "where a constant is needed").0.carried())
    }
}

pub fn is_python(expr: &Expr) -> bool {
    PythonCall::of(expr).is_some()
}

pub fn misplaced(function: &str, place: &str) -> Fault {
    let message =
        format!("the user-defined function `{function}` cannot stand {place}; make a column of it first");
    Fault::new("UNSUPPORTED_FEATURE.PYTHON_UDF", "0A000", message)
}

/// A function's arguments, and the names of those that have one.
pub type Arguments = (Vec<Value>, Vec<Option<String>>);

impl Resolver<'_> {
    pub(crate) fn python_arguments(&mut self, written: &[Expression], names: Names<'_>) -> Result<Arguments> {
        let (mut values, mut keywords) = (Vec::new(), Vec::new());
        for argument in written {
            if let Expression::NamedArgument { name, value } = argument {
                let value = self.value(value, names)?;
                values.push(Value { text: format!("{name} => {}", value.text), ..value });
                keywords.push(Some(name.clone()));
            } else {
                values.extend(self.arguments(std::slice::from_ref(argument), names)?);
                keywords.resize(values.len(), None);
            }
        }
        check_keywords(&keywords)?;
        Ok((values, keywords))
    }

    pub(super) fn python_call(
        &mut self,
        function: &Arc<PythonFunction>,
        arguments: &[Expression],
        over: Option<Over>,
        names: Names<'_>,
    ) -> Result<Value> {
        let name = &function.name;
        if !names.variables.is_empty() {
            let Fault(mut fault) = misplaced(name, "inside a lambda");
            fault.name = "UNSUPPORTED_FEATURE.LAMBDA_FUNCTION_WITH_PYTHON_UDF".to_owned();
            return Err(Fault(fault));
        }
        let is_aggregate = function.kind() == Some(PythonKind::Aggregate);
        let names = Names { aliases_first: names.aliases_first && !is_aggregate, ..names };
        let (values, keywords) = self.python_arguments(arguments, names)?;
        let text = call_text("", &values, false);
        if let Some(jvm) = &function.jvm {
            if keywords.iter().any(Option::is_some) {
                return Err(misplaced(name, "with named arguments"));
            }
            return Ok(Value::new(self.jvm_call(function, jvm, values, over)?, format!("{name}{text}")));
        }

        let (mut values, mut window_keys) =
            (values.into_iter().map(|value| value.typed).collect::<Vec<_>>(), None);
        match (function.kind(), over) {
            (Some(PythonKind::Scalar | PythonKind::Iterator), None) => {}
            // Python gets each group as one list.
            (Some(PythonKind::Aggregate), None) => {
                let fields: Vec<String> = (0..values.len()).map(|at| format!("_{at}")).collect();
                let row = self.structure(fields.iter().map(String::as_str).zip(values))?;
                values = vec![self.total("collect_list", [row])?];
            }
            (Some(PythonKind::Aggregate), Some(over)) => {
                window_keys = Some(over.partition_by.len());
                values.splice(..0, self.window_places(over)?);
            }
            (_, Some(_)) => return Err(super::calls::not_for_windows(name)),
            (Some(PythonKind::Map | PythonKind::Table), None) => {
                return Err(misplaced(name, "for one value"));
            }
            (None, None) => {
                return Err(Condition::unsupported(format!("`{name}`, a function with state,")).into());
            }
        }
        let returns = function.returns.clone().unwrap_or(DataType::String);
        Ok(Value::new(mark(function, values, keywords, returns, window_keys), format!("{name}{text}")))
    }

    /// A key by which rows are sorted into groups. -0.0 would sort apart from 0.0.
    pub(crate) fn python_key(&self, mut key: Value) -> Result<Value> {
        if key.typed.data_type.collation().is_some() {
            return Err(firesteel_spark_functions::collation_refused("a Python function's key").into());
        }
        if firesteel_spark_functions::needs_equality_key(&key.typed.data_type) {
            (key.typed.expr, key.column) = (firesteel_spark_functions::equality_key(&key.typed), None);
        }
        Ok(key)
    }

    /// What a window's function gets before its arguments: the keys; the row's place; and how many rows its partition has from the frame's
    /// first on, and up to its last, or -1 twice where the frame is the whole partition.
    fn window_places(&self, over: Over) -> Result<Vec<Typed>> {
        // The operator takes the types of keys from the plan.
        let of_plan = |expr: Expr| Typed { expr, data_type: DataType::Long, nullable: true };
        let mut places: Vec<Typed> = over.partition_by.iter().cloned().map(of_plan).collect();
        let open = ScalarValue::UInt64(None);
        let (first, last) = (WindowFrameBound::Preceding(open.clone()), WindowFrameBound::Following(open));
        let frame = match over.frame.clone() {
            Some(frame) => frame,
            None if over.order_by.is_empty() => WindowFrame::new(None),
            None => {
                WindowFrame::new_bounds(WindowFrameUnits::Range, first.clone(), WindowFrameBound::CurrentRow)
            }
        };
        let is_ordered = !over.order_by.is_empty();
        let is_whole = frame.start_bound.is_unbounded() && frame.end_bound.is_unbounded();
        places.push(match is_ordered || !is_whole {
            true => of_plan(place_among(over.partition_by.clone(), over.order_by.clone())),
            false => long(0),
        });
        for (from, to) in [(frame.start_bound, last), (first, frame.end_bound)] {
            let over = Over { frame: Some(WindowFrame::new_bounds(frame.units, from, to)), ..over.clone() };
            places.push(match is_whole {
                true => long(-1),
                false => functions::window("count", vec![long(1)], false, None, None, over, self.session)?,
            });
        }
        Ok(places)
    }

    /// A table function beside other columns: a list of rows for each row.
    pub(crate) fn python_generator(
        &mut self,
        function: &Arc<PythonFunction>,
        arguments: &[Expression],
        outer: bool,
        names: Names<'_>,
    ) -> Result<Vec<Value>> {
        if function.eval_type == PythonFunction::ARROW_TABLE {
            return Err(misplaced(&function.name, "in a lateral join, because it takes whole batches"));
        }
        let arguments = self.python_arguments(arguments, names)?;
        let (function, _) = self.analyzed(function, &arguments, None)?;
        let row = Box::new(function.returns.clone().unwrap_or(DataType::Null));
        let (values, rows) = (arguments.0.into_iter(), DataType::Array { element: row, contains_null: true });
        let rows = mark(&function, values.map(|value| value.typed).collect(), arguments.1, rows, None);
        self.generator("inline", vec![rows], outer)
    }

    /// The Python function that a call means, written inline or registered, and its arguments.
    pub(crate) fn python_called<'e>(
        &self,
        call: &'e Expression,
        gives_table: bool,
    ) -> Option<(Arc<PythonFunction>, &'e [Expression])> {
        let (function, arguments) = match call {
            Expression::Python { function, arguments } => (Arc::clone(function), arguments),
            Expression::Function { name, arguments, .. } => {
                (self.catalog.function(name, gives_table)?, arguments)
            }
            _ => return None,
        };
        (gives_table == (function.kind() == Some(PythonKind::Table))).then_some((function, arguments))
    }
}

pub fn check_keywords(keywords: &[Option<String>]) -> Result<()> {
    for (at, keyword) in keywords.iter().enumerate().skip(1) {
        match keyword {
            None if keywords[at - 1].is_some() => {
                let message = "an argument without a name stands behind one with a name";
                return Err(Fault::new("UNEXPECTED_POSITIONAL_ARGUMENT", "4274K", message));
            }
            Some(name) if keywords[..at].contains(keyword) => {
                let condition = "DUPLICATE_ROUTINE_PARAMETER_ASSIGNMENT.DOUBLE_NAMED_ARGUMENT_REFERENCE";
                return Err(Fault::new(condition, "4274K", format!("the argument `{name}` is given twice")));
            }
            _ => {}
        }
    }
    Ok(())
}

pub(super) fn mark(
    function: &Arc<PythonFunction>,
    values: Vec<Typed>,
    keywords: Vec<Option<String>>,
    returns: DataType,
    window_keys: Option<usize>,
) -> Typed {
    let (arguments, types) = values.into_iter().map(|value| (value.expr, value.data_type)).unzip();
    let (returns, occasion) = (returns.without_lengths(), (!function.is_deterministic).then(|| new_id("")));
    let function = Arc::clone(function);
    let call = PythonCall {
        function,
        types,
        keywords,
        returns: returns.clone(),
        window_keys,
        is_guarded: false,
        checked_columns: None,
        mode: AggregateMode::Complete,
        occasion,
    };
    Typed { expr: ScalarUDF::new_from_impl(call).call(arguments), data_type: returns, nullable: true }
}
