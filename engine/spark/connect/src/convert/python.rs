//! Functions in Python, and the relations that call them.

use super::{Reader, invalid, missing, tree_type};
use crate::protocol as wire;
use crate::protocol::relation::RelType;
use firesteel_spark_tree::{Condition, Expression, Node, PythonFunction};
use std::sync::Arc;

pub fn python_function(
    call: &wire::CommonInlineUserDefinedFunction,
) -> Result<Arc<PythonFunction>, Condition> {
    use wire::common_inline_user_defined_function::Function;
    let Some(Function::PythonUdf(python)) = &call.function else {
        let what = format!("the function `{}` in Java or Scala", call.function_name);
        return Err(Condition::unsupported(what).instead("spark.udf.register for one in Python"));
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
    }))
}

fn of_rows(call: Option<&wire::CommonInlineUserDefinedFunction>) -> Result<Arc<PythonFunction>, Condition> {
    let function = python_function(call.ok_or_else(|| missing("func"))?)?;
    match function.kind() {
        Some(firesteel_spark_tree::PythonKind::Map) => Ok(function),
        Some(_) => Err(invalid(format!("`{}` gives values where rows are needed", function.name))),
        None => Err(Condition::unsupported("a function with state, which belongs to streams,")),
    }
}

impl Reader<'_> {
    pub(super) fn python_call(
        &mut self,
        call: &wire::CommonInlineUserDefinedFunction,
    ) -> Result<Expression, Condition> {
        if call.is_distinct {
            return Err(Condition::unsupported("DISTINCT in a Python function"));
        }
        Ok(Expression::Python {
            function: python_function(call)?,
            arguments: self.expressions(&call.arguments)?,
        })
    }

    /// Gives back a relation that is none of these.
    pub(super) fn python_node(&mut self, kind: RelType) -> Result<Result<Node, RelType>, Condition> {
        Ok(Ok(match kind {
            RelType::MapPartitions(map) if map.is_barrier == Some(true) => {
                return Err(Condition::unsupported("a barrier stage"));
            }
            RelType::MapPartitions(map) => Node::PythonMap {
                function: of_rows(map.func.as_ref())?,
                input: self.input(&map.input)?,
                keys: None,
            },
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
