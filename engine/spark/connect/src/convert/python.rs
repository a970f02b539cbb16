//! Functions in Python, and the relations that call them.

use super::jvm::is_scala;
use super::{Reader, invalid, missing, tree_type};
use crate::protocol as wire;
use crate::protocol::relation::RelType;
use firesteel_spark_plans::StateNotes;
use firesteel_spark_session::catalog::parse_schema;
use firesteel_spark_session::errors::invalid_plan;
use firesteel_spark_tree::{Condition, Expression, Node, PythonFunction};
use std::ops::RangeInclusive;
use std::sync::Arc;

pub fn python_function(
    call: &wire::CommonInlineUserDefinedFunction,
) -> Result<Arc<PythonFunction>, Condition> {
    use wire::common_inline_user_defined_function::Function;
    let python =
        match call.function.as_ref().ok_or_else(|| missing("CommonInlineUserDefinedFunction.function"))? {
            Function::PythonUdf(python) => python,
            Function::ScalarScalaUdf(scala) => {
                return super::jvm::scala_udf(&call.function_name, call.deterministic, scala).map(Arc::new);
            }
            Function::JavaUdf(java) => return super::jvm::java_udf(&call.function_name, java).map(Arc::new),
        };
    let returns = python.output_type.as_ref().ok_or_else(|| missing("PythonUDF.output_type"))?;
    Ok(Arc::new(PythonFunction {
        name: call.function_name.clone(),
        eval_type: python.eval_type,
        command: python.command[..].into(),
        returns: Some(tree_type(returns)?),
        is_deterministic: call.deterministic,
        python_version: python.python_ver.clone(),
        notes: String::new(),
        jvm: None,
    }))
}

pub fn python_table_function(
    call: &wire::CommonInlineUserDefinedTableFunction,
) -> Result<Arc<PythonFunction>, Condition> {
    use wire::common_inline_user_defined_table_function::Function;
    let Function::PythonUdtf(python) = call.function.as_ref().ok_or_else(|| missing("PythonUDTF"))?;
    Ok(Arc::new(PythonFunction {
        name: call.function_name.clone(),
        eval_type: python.eval_type,
        command: python.command[..].into(),
        returns: python.return_type.as_ref().map(tree_type).transpose()?,
        is_deterministic: call.deterministic,
        python_version: python.python_ver.clone(),
        notes: String::new(),
        jvm: None,
    }))
}

fn of_rows(call: Option<&wire::CommonInlineUserDefinedFunction>) -> Result<Arc<PythonFunction>, Condition> {
    let function = python_function(call.ok_or_else(|| missing("func"))?)?;
    match function.kind() {
        Some(firesteel_spark_tree::PythonKind::Map) => Ok(function),
        Some(_) => Err(invalid(format!("`{}` gives values where rows are needed", function.name))),
        None => Err(Condition::unsupported(format!("a Python function of the type {}", function.eval_type))),
    }
}

/// `eval_types` are those that its relation takes.
fn with_state(
    call: Option<&wire::CommonInlineUserDefinedFunction>,
    eval_types: RangeInclusive<i32>,
    notes: &StateNotes,
) -> Result<Arc<PythonFunction>, Condition> {
    let function = Arc::unwrap_or_clone(python_function(call.ok_or_else(|| missing("func"))?)?);
    if !eval_types.contains(&function.eval_type) {
        return Err(invalid(format!("`{}` is no function with state of this kind", function.name)));
    }
    Ok(Arc::new(PythonFunction { notes: serde_json::json!(notes).to_string(), ..function }))
}

impl Reader<'_> {
    pub(super) fn python_call(
        &mut self,
        call: &wire::CommonInlineUserDefinedFunction,
    ) -> Result<Expression, Condition> {
        if call.is_distinct {
            return Err(Condition::unsupported("DISTINCT in a user-defined function"));
        }
        Ok(Expression::Python {
            function: python_function(call)?,
            arguments: self.expressions(&call.arguments)?,
        })
    }

    /// Initial states are the second side of a cogroup.
    fn transform_with_state(&mut self, map: wire::GroupMap) -> Result<Node, Condition> {
        let info = map.transform_with_state_info.unwrap_or_default();
        let notes = StateNotes {
            output_mode: map.output_mode.unwrap_or_default(),
            clock: info.time_mode,
            state_schema: None,
            event_time_column: info.event_time_column_name.filter(|name| !name.is_empty()),
        };
        let function = with_state(map.func.as_ref(), 211..=214, &notes)?;
        let (input, keys) = (self.input(&map.input)?, self.expressions(&map.grouping_expressions)?);
        if map.initial_input.is_empty() {
            return Ok(Node::PythonMap { input, function, keys: Some(keys) });
        }
        let (right, right_keys) =
            (self.input(&map.initial_input)?, self.expressions(&map.initial_grouping_expressions)?);
        Ok(Node::PythonCogroup { left: input, left_keys: keys, right, right_keys, function })
    }

    /// Gives back a relation that is none of these.
    pub(super) fn python_node(&mut self, kind: RelType) -> Result<Result<Node, RelType>, Condition> {
        Ok(Ok(match kind {
            RelType::MapPartitions(map) if map.is_barrier == Some(true) => {
                return Err(Condition::unsupported("a barrier stage"));
            }
            RelType::MapPartitions(map) if is_scala(map.func.as_ref()) => self.map_partitions(&map)?,
            RelType::GroupMap(map) if is_scala(map.func.as_ref()) => self.map_groups(&map)?,
            RelType::CoGroupMap(map) if is_scala(map.func.as_ref()) => self.cogroup(&map)?,
            RelType::MapPartitions(map) => Node::PythonMap {
                function: of_rows(map.func.as_ref())?,
                input: self.input(&map.input)?,
                keys: None,
            },
            RelType::ApplyInPandasWithState(map) => {
                let notes = StateNotes {
                    output_mode: map.output_mode,
                    clock: map.timeout_conf,
                    state_schema: Some(parse_schema(&map.state_schema, &self.conf)?.json()),
                    event_time_column: None,
                };
                Node::PythonMap {
                    function: with_state(map.func.as_ref(), 208..=208, &notes)?,
                    input: self.input(&map.input)?,
                    keys: Some(self.expressions(&map.grouping_expressions)?),
                }
            }
            RelType::GroupMap(map) if map.transform_with_state_info.is_some() => {
                self.transform_with_state(map)?
            }
            RelType::GroupMap(map) => Node::PythonMap {
                function: of_rows(map.func.as_ref())?,
                input: self.input(&map.input)?,
                keys: Some(self.expressions(&map.grouping_expressions)?),
            },
            RelType::CoGroupMap(map) => Node::PythonCogroup {
                function: of_rows(map.func.as_ref())?,
                left: self.input(&map.input)?,
                left_keys: self.expressions(&map.input_grouping_expressions)?,
                right: self.input(&map.other)?,
                right_keys: self.expressions(&map.other_grouping_expressions)?,
            },
            RelType::CommonInlineUserDefinedTableFunction(call) => Node::PythonTable {
                function: python_table_function(&call)?,
                arguments: self.expressions(&call.arguments)?,
            },
            other => return Ok(Err(other)),
        }))
    }
}

pub fn python_data_source(
    source: wire::CommonInlineUserDefinedDataSource,
) -> Result<PythonFunction, Condition> {
    let python = source.python_data_source.ok_or_else(|| invalid_plan("a data source has no class"))?;
    Ok(PythonFunction {
        name: source.name,
        eval_type: PythonFunction::SOURCE_READ,
        command: python.command[..].into(),
        returns: None,
        is_deterministic: false,
        python_version: python.python_ver,
        notes: String::new(),
        jvm: None,
    })
}
