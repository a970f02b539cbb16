//! The relations and values of `pyspark.ml`.

use super::literal::tree_literal;
use super::{Reader, decode, invalid, missing, to_wire};
use crate::protocol as wire;
use crate::protocol::data_type::{Kind, Udt};
use crate::protocol::expression::Literal as WireLiteral;
use crate::protocol::expression::literal::specialized_array::ValueType;
use crate::protocol::expression::literal::{Array, LiteralType, SpecializedArray, Struct};
use firesteel_spark_ml::{Argument, Model, Object, Value};
use firesteel_spark_session::ml::{MlCall, Step, Target};
use firesteel_spark_tree::{Condition, DataType, Literal, Node, Opaque};
use prost::bytes::Bytes;
use std::collections::BTreeMap;

/// Our package calls this first, with the name and the value of each parameter that the model has now.
const WITH_PARAMS: &str = "withParams";
const VECTOR: &str = "org.apache.spark.ml.linalg.VectorUDT";
const MATRIX: &str = "org.apache.spark.ml.linalg.MatrixUDT";

impl Reader<'_> {
    /// The tree holds the model itself: a plan may outlive the client's reference.
    pub(super) fn ml_relation(&mut self, message: &Bytes) -> Result<Node, Condition> {
        let relation: wire::MlRelation = decode(message, "MlRelation")?;
        let (call, inputs) = match (relation.transform, relation.fetch) {
            (Some(transform), _) => {
                let model = self.ml_model(transform.transformer, transform.obj_ref, transform.params)?;
                (MlCall::Transform(model), vec![self.child(&transform.input)?])
            }
            (None, Some(fetch)) => {
                self.ml_fetch(fetch).map(|(target, steps)| (MlCall::Fetch(target, steps), Vec::new()))?
            }
            (None, None) => return Err(missing("MlRelation.ml_type")),
        };
        Ok(Node::Library { call: Opaque::new(call), inputs })
    }

    /// A new operator, or a model that the session holds, with these parameters.
    pub fn ml_model(
        &self,
        operator: Option<wire::MlOperator>,
        reference: Option<wire::ObjectRef>,
        params: Option<wire::MlParams>,
    ) -> Result<Model, Condition> {
        let params = params.unwrap_or_default().params.into_iter();
        let params = params
            .map(|(name, literal)| Ok((name, value(&literal)?)))
            .collect::<Result<BTreeMap<_, _>, Condition>>()?;
        Ok(match (operator, reference) {
            (Some(operator), _) => Model::new(&operator.name, &operator.uid, params)?,
            (None, reference) => {
                self.session.ml_objects().model(&reference.unwrap_or_default().id)?.with_params(params)?
            }
        })
    }

    pub fn ml_fetch(&mut self, fetch: wire::Fetch) -> Result<(Target, Vec<Step>), Condition> {
        let id = fetch.obj_ref.unwrap_or_default().id;
        let mut target = self.session.ml_objects().target(&id)?;
        let mut steps = Vec::new();
        for method in fetch.methods {
            if method.method == WITH_PARAMS {
                let model = self.session.ml_objects().model(&id)?.with_params(named_values(&method.args)?)?;
                target = Target::Object(Object::Model(Box::new(model)));
                continue;
            }

            let argument = |given: &wire::fetch::method::Args| match &given.param {
                Some(literal) => value(literal).map(Argument::Value),
                None => self.child(&given.input).map(Argument::Dataset),
            };
            steps.push(Step {
                arguments: method.args.iter().map(argument).collect::<Result<_, _>>()?,
                method: method.method,
            });
        }
        Ok((target, steps))
    }
}

fn named_values(args: &[wire::fetch::method::Args]) -> Result<BTreeMap<String, Value>, Condition> {
    let mut values = args.iter().filter_map(|arg| arg.param.as_ref()).map(value);
    let mut named = BTreeMap::new();
    while let (Some(Ok(Value::Text(name))), Some(value)) = (values.next(), values.next()) {
        named.insert(name, value?);
    }
    Ok(named)
}

fn value(literal: &WireLiteral) -> Result<Value, Condition> {
    // Their types name a class and nothing else, which is no type to the tree.
    let Some(LiteralType::Struct(own)) = &literal.literal_type else {
        return plain_value(tree_literal(literal)?);
    };
    let fields = own.elements.iter().map(value).collect::<Result<Vec<_>, _>>()?;
    Ok(if fields.len() == 4 { Value::vector_of(&fields)? } else { Value::Matrix(fields) })
}

fn plain_value(literal: Literal) -> Result<Value, Condition> {
    Ok(match literal {
        Literal::Null(_) => Value::Null,
        Literal::Boolean(flag) => flag.into(),
        Literal::Byte(number) => Value::Int(number.into()),
        Literal::Short(number) => Value::Int(number.into()),
        Literal::Integer(number) => number.into(),
        Literal::Long(number) => number.into(),
        Literal::Float(number) => number.into(),
        Literal::Double(number) => number.into(),
        Literal::String(text) => text.into(),
        Literal::Array { values, .. } => {
            Value::List(values.into_iter().map(plain_value).collect::<Result<_, _>>()?)
        }
        other => return Err(invalid(format!("{other:?} is no value for pyspark.ml"))),
    })
}

fn typed(literal_type: LiteralType) -> WireLiteral {
    WireLiteral { literal_type: Some(literal_type), data_type: None }
}

/// The client asks nothing of an empty list's elements.
fn type_of(value: Option<&Value>) -> DataType {
    match value {
        Some(Value::Bool(_)) => DataType::Boolean,
        Some(Value::Int(_)) => DataType::Long,
        Some(Value::Double(_)) => DataType::Double,
        Some(Value::List(items)) => {
            DataType::Array { element: Box::new(type_of(items.first())), contains_null: true }
        }
        _ => DataType::String,
    }
}

pub fn ml_literal(value: &Value) -> WireLiteral {
    typed(match value {
        Value::Null => LiteralType::Null(to_wire(&DataType::Null)),
        Value::Bool(flag) => LiteralType::Boolean(*flag),
        Value::Int(number) => LiteralType::Long(*number),
        Value::Double(number) => LiteralType::Double(*number),
        Value::Text(text) => LiteralType::String(text.clone()),
        Value::List(items) => LiteralType::Array(Array {
            element_type: Some(to_wire(&type_of(items.first()))),
            elements: items.iter().map(ml_literal).collect(),
        }),
        Value::Vector(vector) => linear_algebra(VECTOR, &Value::vector_fields(vector), 3),
        Value::Matrix(fields) => linear_algebra(MATRIX, fields, 5),
    })
}

/// The client reads each field by its exact type. The numbers are at `values_at`.
fn linear_algebra(class: &str, fields: &[Value], values_at: usize) -> LiteralType {
    use wire::{Doubles, Ints};
    let int = |value: &Value| if let Value::Int(number) = value { *number as i32 } else { 0 };
    let double = |value: &Value| match value {
        Value::Double(number) => *number,
        other => int(other).into(),
    };
    let packed =
        |value_type| typed(LiteralType::SpecializedArray(SpecializedArray { value_type: Some(value_type) }));
    let field = |(at, field): (usize, &Value)| match field {
        Value::Int(_) if at == 0 => typed(LiteralType::Byte(int(field))),
        Value::Int(_) => typed(LiteralType::Integer(int(field))),
        Value::List(items) if at == values_at => {
            packed(ValueType::Doubles(Doubles { values: items.iter().map(double).collect() }))
        }
        Value::List(items) => packed(ValueType::Ints(Ints { values: items.iter().map(int).collect() })),
        other => ml_literal(other),
    };
    let udt = Udt { r#type: "udt".to_owned(), jvm_class: Some(class.to_owned()), ..Udt::default() };
    let struct_type = Some(wire::DataType { kind: Some(Kind::Udt(Box::new(udt))) });
    LiteralType::Struct(Struct { struct_type, elements: fields.iter().enumerate().map(field).collect() })
}
