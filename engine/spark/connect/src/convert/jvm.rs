//! Functions in Scala and Java, and the typed operations of a Dataset. Only a JVM beside an executor opens their payload.

use super::{Reader, missing, python_function, tree_type};
use crate::protocol as wire;
use crate::protocol::common_inline_user_defined_function::Function;
use firesteel_spark_tree::{
    Condition, DataType, Expression, JvmCall, JvmFunction, Node, PythonFunction, Relation, SortOrder,
};
use prost::bytes::Bytes;
use std::sync::Arc;

type WireCall<'a> = Option<&'a wire::CommonInlineUserDefinedFunction>;

pub fn is_scala(call: WireCall<'_>) -> bool {
    call.is_some_and(|call| matches!(call.function, Some(Function::ScalarScalaUdf(_))))
}

fn function(name: &str, returns: DataType, jvm: JvmFunction) -> PythonFunction {
    PythonFunction {
        name: if name.is_empty() { "UDF" } else { name }.to_owned(),
        eval_type: 0,
        command: Arc::default(),
        returns: Some(returns),
        is_deterministic: true,
        python_version: String::new(),
        notes: String::new(),
        jvm: Some(jvm),
    }
}

pub fn scala_udf(
    name: &str,
    is_deterministic: bool,
    udf: &wire::ScalarScalaUdf,
) -> Result<PythonFunction, Condition> {
    let returns = udf.output_type.as_ref().ok_or_else(|| missing("ScalarScalaUDF.outputType"))?;
    let jvm = JvmFunction {
        call: if udf.aggregate { JvmCall::Aggregate } else { JvmCall::Scalar },
        inputs: udf.input_types.iter().map(tree_type).collect::<Result<_, _>>()?,
        nullable: udf.nullable,
        is_typed: false,
        class_name: None,
    };
    Ok(PythonFunction {
        command: udf.payload[..].into(),
        is_deterministic,
        ..function(name, tree_type(returns)?, jvm)
    })
}

pub fn java_udf(name: &str, udf: &wire::JavaUdf) -> Result<PythonFunction, Condition> {
    if udf.aggregate {
        return Err(Condition::unsupported("registerJavaUDAF").instead("a pandas_udf that aggregates"));
    }
    let Some(returns) = &udf.output_type else {
        return Err(Condition::unsupported("registerJavaFunction without a return type")
            .instead("its argument returnType"));
    };

    let jvm = JvmFunction {
        call: JvmCall::Scalar,
        inputs: Vec::new(),
        nullable: true,
        is_typed: false,
        class_name: Some(udf.class_name.clone()),
    };
    Ok(function(name, tree_type(returns)?, jvm))
}

fn star() -> Expression {
    Expression::Star { target: Vec::new(), except: Vec::new(), plan_id: None }
}

fn alias(child: Expression, name: &str) -> Expression {
    Expression::Alias { child: Box::new(child), names: vec![name.to_owned()], metadata: None }
}

/// The client writes a function of a Dataset's objects as a UDF of `*`.
fn is_typed(call: &Expression) -> bool {
    let Expression::Python { function, arguments } = call else { return false };
    function.jvm.as_ref().is_some_and(|jvm| jvm.inputs.len() == 1 || jvm.call == JvmCall::Aggregate)
        && matches!(arguments[..], [Expression::Star { .. }])
}

/// For the places where such a function can stand. Any other expression stays as it is.
pub fn typed(mut call: Expression) -> Expression {
    if is_typed(&call)
        && let Expression::Python { function, .. } = &mut call
        && let Some(jvm) = &mut Arc::make_mut(function).jvm
    {
        jvm.is_typed = true;
    }
    call
}

pub fn typed_aggregate(aggregate: &wire::TypedAggregateExpression) -> Result<Expression, Condition> {
    let udf = aggregate
        .scalar_scala_udf
        .as_ref()
        .ok_or_else(|| missing("TypedAggregateExpression.scalar_scala_udf"))?;
    Ok(typed(Expression::Python {
        function: Arc::new(scala_udf("Aggregator", true, udf)?),
        arguments: vec![star()],
    }))
}

/// `groupByKey` sends its function. `groupBy(…).as[K, V]` sends one that does nothing, and then the columns.
fn keys(mut grouping: Vec<Expression>) -> Vec<Expression> {
    if grouping.len() > 1 { grouping.split_off(1) } else { grouping.into_iter().map(typed).collect() }
}

/// A serialized lambda has the name of its method.
fn is_no_op(function: &PythonFunction) -> bool {
    const METHOD: &[u8] = b"$anonfun$noOp$";
    function.command.windows(METHOD.len()).any(|bytes| bytes == METHOD)
}

/// An aggregate of a `KeyValueGroupedDataset` has its key in one column.
pub fn aggregate_keys(grouping: Vec<Expression>) -> Vec<Expression> {
    let Some(first @ Expression::Python { function, .. }) = grouping.first() else { return grouping };
    if !is_typed(first) || (grouping.len() > 1 && !is_no_op(function)) {
        return grouping;
    }

    let has_fields = grouping.len() > 1 && matches!(function.returns, Some(DataType::Struct(_)));
    let mut keys = keys(grouping);
    let key = if has_fields || keys.len() > 1 { Expression::call("struct", keys) } else { keys.remove(0) };
    vec![alias(key, "key")]
}

fn called_as(mut function: Arc<PythonFunction>, call: JvmCall) -> Arc<PythonFunction> {
    let own = Arc::make_mut(&mut function);
    own.name = format!("{call:?}");
    if let Some(jvm) = &mut own.jvm {
        jvm.call = call;
    }
    function
}

fn of_rows(function: WireCall<'_>, call: JvmCall) -> Result<Arc<PythonFunction>, Condition> {
    Ok(called_as(python_function(function.ok_or_else(|| missing("func"))?)?, call))
}

/// The function of `Dataset.reduce`.
pub fn reducer(aggregates: &[Expression]) -> Option<Arc<PythonFunction>> {
    let [Expression::Function { name, arguments, .. }] = aggregates else { return None };
    let [Expression::Python { function, .. }] = &arguments[..] else { return None };
    (name == "reduce" && function.jvm.is_some()).then(|| called_as(Arc::clone(function), JvmCall::Reduce))
}

/// Each partition, and then their results.
pub fn reduce(input: Box<Relation>, function: Arc<PythonFunction>) -> Node {
    let partial = Node::PythonMap { input, function: Arc::clone(&function), keys: None };
    Node::PythonMap { input: Box::new(partial.into()), function, keys: Some(Vec::new()) }
}

/// Each side gets its object as a column before the join, so that a missing partner is NULL and not a struct of NULLs.
pub fn join_with(
    [left, right]: [Box<Relation>; 2],
    sides: wire::join::JoinDataType,
    joined: impl FnOnce(Box<Relation>, Box<Relation>) -> Node,
) -> Node {
    const LEFT: &str = "__join_with_left";
    const RIGHT: &str = "__join_with_right";

    let with_object = |input: Box<Relation>, is_struct: bool, name: &str| {
        // Any other Dataset has one column, whose name is not known here.
        let object = Expression::call(if is_struct { "struct" } else { "coalesce" }, vec![star()]);
        Box::new(Relation::from(Node::WithColumns { input, columns: vec![alias(object, name)] }))
    };
    let join = joined(
        with_object(left, sides.is_left_struct, LEFT),
        with_object(right, sides.is_right_struct, RIGHT),
    );

    Node::Project {
        input: Box::new(join.into()),
        expressions: vec![alias(Expression::column(LEFT), "_1"), alias(Expression::column(RIGHT), "_2")],
    }
}

impl Reader<'_> {
    pub(super) fn map_partitions(&mut self, map: &wire::MapPartitions) -> Result<Node, Condition> {
        Ok(Node::PythonMap {
            function: of_rows(map.func.as_ref(), JvmCall::MapPartitions)?,
            input: self.input(&map.input)?,
            keys: None,
        })
    }

    pub(super) fn map_groups(&mut self, map: &wire::GroupMap) -> Result<Node, Condition> {
        if map.is_map_groups_with_state.is_some() || map.transform_with_state_info.is_some() {
            return Err(Condition::unsupported("a function with state in Scala or Java")
                .instead("a streaming aggregate, or applyInPandasWithState"));
        }

        Ok(Node::PythonMap {
            function: of_rows(map.func.as_ref(), JvmCall::MapGroups)?,
            input: self.sorted_input(&map.input, &map.sorting_expressions)?,
            keys: Some(keys(self.expressions(&map.grouping_expressions)?)),
        })
    }

    pub(super) fn cogroup(&mut self, map: &wire::CoGroupMap) -> Result<Node, Condition> {
        Ok(Node::PythonCogroup {
            function: of_rows(map.func.as_ref(), JvmCall::Cogroup)?,
            left: self.sorted_input(&map.input, &map.input_sorting_expressions)?,
            left_keys: keys(self.expressions(&map.input_grouping_expressions)?),
            right: self.sorted_input(&map.other, &map.other_sorting_expressions)?,
            right_keys: keys(self.expressions(&map.other_grouping_expressions)?),
        })
    }

    /// The rows of a group come in the order of the input.
    fn sorted_input(&mut self, input: &Bytes, sorting: &[Bytes]) -> Result<Box<Relation>, Condition> {
        let input = self.input(input)?;
        if sorting.is_empty() {
            return Ok(input);
        }

        let order = self.expressions(sorting)?.into_iter().map(|key| match key {
            Expression::Order(order) => *order,
            child => SortOrder { child, descending: false, nulls_first: None },
        });
        Ok(Box::new(Node::Sort { input, order: order.collect(), global: true }.into()))
    }
}
