//! Calls of Scala and Java functions. Columns get the types of the function's encoders here, so a mismatch fails in the analysis.

use super::Value;
use super::python::mark;
use crate::assign::can_up_cast;
use crate::faults::{Fault, Result, illegal};
use crate::resolve::Resolver;
use crate::scope::{new_id, same_name};
use firesteel_spark_functions::{self as functions, Argument, Over, Typed};
use firesteel_spark_tree::{DataType, Field, JvmCall, JvmFunction, PythonFunction};
use std::sync::Arc;

/// `TypedSteps.java` puts this column behind those of an object.
const COMPUTED_KEY: &str = "__firesteel_key";

impl Resolver<'_> {
    pub(super) fn jvm_call(
        &self,
        function: &Arc<PythonFunction>,
        jvm: &JvmFunction,
        values: Vec<Value>,
        over: Option<Over>,
    ) -> Result<Typed> {
        let is_aggregate = jvm.call == JvmCall::Aggregate;
        // An aggregator's second type is that of its buffer.
        let inputs = jvm.inputs.get(..1).filter(|_| is_aggregate).unwrap_or(&jvm.inputs);
        let has_primitive_null = |(value, to): (&Value, &DataType)| value.typed.nullable && is_primitive(to);
        let nullable = jvm.nullable || (!jvm.is_typed && values.iter().zip(inputs).any(has_primitive_null));

        let mut arguments = match inputs {
            [to] if jvm.is_typed => vec![self.object(&values, to)?],
            // A `udaf` takes the fields of its input one by one.
            [DataType::Struct(fields)] if is_aggregate && !fields.is_empty() => {
                let types = Vec::from_iter(fields.iter().map(|field| field.data_type.clone()));
                let parts = self.udf_arguments(&function.name, values, &types)?;
                vec![self.structure(fields.iter().map(|field| field.name.as_str()).zip(parts))?]
            }
            [] => values.into_iter().map(|value| value.typed).collect(),
            types => self.udf_arguments(&function.name, values, types)?,
        };

        if is_aggregate {
            // Inside a struct, NULLs stay in the list.
            let row = self.structure(arguments.into_iter().map(|argument| ("input", argument)))?;
            arguments = vec![match over {
                Some(over) => {
                    functions::window("collect_list", vec![row], false, None, None, over, self.session)?
                }
                None => self.total("collect_list", [row])?,
            }];
        } else if over.is_some() {
            return Err(super::calls::not_for_windows(&function.name));
        }

        let returns = function.returns.clone().unwrap_or(DataType::Null);
        Ok(Typed { nullable, ..mark(function, arguments, Vec::new(), returns, None) })
    }

    fn udf_arguments(&self, name: &str, values: Vec<Value>, types: &[DataType]) -> Result<Vec<Typed>> {
        if values.len() != types.len() {
            let message = format!("`{name}` takes {} arguments, and is given {}", types.len(), values.len());
            return Err(Fault::new("WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605", message));
        }

        let argument = |(value, to): (Value, &DataType)| match to {
            // An argument without an encoder, such as `Any` or `Seq[Row]`.
            DataType::Null => Ok(value.typed),
            DataType::Decimal { .. } if !matches!(value.typed.data_type, DataType::Decimal { .. }) => {
                self.cast(value.typed, to)
            }
            _ if keeps_own_type(to) => self.up_cast(&value, to),
            _ => self.cast(value.typed, &with_nulls(to)),
        };
        values.into_iter().zip(types).map(argument).collect()
    }

    /// What a function of groups gets for the columns of its key.
    pub(crate) fn jvm_key(&self, jvm: &JvmFunction, keys: &[Value]) -> Result<Typed> {
        match keys {
            [key] if matches!(key.typed.data_type, DataType::Struct(_)) => self.up_cast(key, input(jvm, 0)?),
            keys => self.object(keys, input(jvm, 0)?),
        }
    }

    /// The object of a Dataset's row, for the input encoder with this number.
    pub(crate) fn jvm_object(&self, jvm: &JvmFunction, encoder: usize, columns: &[Value]) -> Result<Typed> {
        self.object(columns, input(jvm, encoder)?)
    }

    fn object(&self, columns: &[Value], to: &DataType) -> Result<Typed> {
        let columns = match columns {
            [own @ .., key] if key.name() == COMPUTED_KEY => own,
            columns => columns,
        };
        let mismatch = |count: usize| {
            let message = format!(
                "an encoder of {} takes {count} columns, and there are {}; select those that it needs",
                to.ddl(),
                columns.len()
            );
            Fault::new("UNSUPPORTED_DESERIALIZER.FIELD_NUMBER_MISMATCH", "0A000", message)
        };
        let DataType::Struct(fields) = to else {
            let [column] = columns else { return Err(mismatch(1)) };
            return self.up_cast(column, to);
        };

        let has_same_names =
            fields.iter().map(|field| field.name.as_str()).eq(columns.iter().map(Value::name));
        if fields.is_empty() {
            return self.structure(columns.iter().map(|column| (column.name(), column.typed.clone())));
        }

        let is_tuple =
            fields.iter().zip(1..).all(|(field, number): (_, usize)| field.name == format!("_{number}"));
        if is_tuple && fields.len() != columns.len() {
            return Err(mismatch(fields.len()));
        }

        let mut parts = Vec::new();
        for (at, field) in fields.iter().enumerate() {
            let column =
                if is_tuple || has_same_names { &columns[at] } else { self.column_for(field, columns)? };
            parts.push((field.name.as_str(), self.up_cast(column, &field.data_type)?));
        }
        self.structure(parts)
    }

    fn column_for<'v>(&self, field: &Field, columns: &'v [Value]) -> Result<&'v Value> {
        let name = &field.name;
        let found =
            Vec::from_iter(columns.iter().filter(|column| same_name(column.name(), name, self.session)));
        match found[..] {
            [column] => Ok(column),
            [] => {
                let known = Vec::from_iter(columns.iter().map(Value::name)).join(", ");
                let message =
                    format!("the class has a field `{name}`, and there is no such column among {known}");
                Err(Fault::new("UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703", message))
            }
            _ => Err(Fault::new(
                "AMBIGUOUS_REFERENCE",
                "42704",
                format!("several columns are called `{name}`; drop all but one"),
            )),
        }
    }

    fn up_cast(&self, value: &Value, to: &DataType) -> Result<Typed> {
        let typed = value.typed.clone();
        match (&value.typed.data_type, to) {
            (from, to) if from == to => Ok(typed),
            // A BigDecimal keeps the scale of its column.
            (DataType::Decimal { .. }, DataType::Decimal { .. }) => Ok(typed),
            (DataType::Struct(_), DataType::Struct(fields)) if fields.is_empty() => Ok(typed),
            (DataType::Struct(_), DataType::Struct(_)) => {
                let object = self.object(&self.fields_of(&typed)?, to)?;
                self.call("when", [self.call("isnotnull", [typed])?, object])
            }
            (DataType::Array { element: from, contains_null }, DataType::Array { element, .. }) => {
                if from == element {
                    return Ok(typed);
                }

                let id = new_id("x");
                let variable =
                    Value::named(functions::lambda_variable(&id, from, *contains_null), value.name());
                let lambda =
                    Argument::Lambda { parameters: vec![id], body: self.up_cast(&variable, element)? };
                Ok(functions::higher_order("transform", vec![Argument::Value(typed), lambda], self.session)?)
            }
            (DataType::Map { .. }, DataType::Map { key, value: values, .. }) => {
                let part = |function: &str, element: &DataType| {
                    let list = Value::named(self.call(function, [typed.clone()])?, value.name());
                    self.up_cast(
                        &list,
                        &DataType::Array { element: Box::new(element.clone()), contains_null: true },
                    )
                };
                self.call("map_from_arrays", [part("map_keys", key)?, part("map_values", values)?])
            }
            (from, to) if can_up_cast(from, to) => self.cast(typed, to),
            (from, to) => {
                let message = format!(
                    "`{}` is {}, and the function takes {}; cast the column, or widen the type in the class",
                    value.name(),
                    from.ddl(),
                    to.ddl()
                );
                Err(Fault::new("CANNOT_UP_CAST_DATATYPE", "42846", message))
            }
        }
    }
}

fn input(jvm: &JvmFunction, encoder: usize) -> Result<&DataType> {
    jvm.inputs.get(encoder).ok_or_else(|| illegal("a typed function lacks an input encoder"))
}

fn is_primitive(data_type: &DataType) -> bool {
    functions::is_integral(data_type)
        || matches!(data_type, DataType::Boolean | DataType::Float | DataType::Double)
}

/// A cast would match fields by their places, and change the scale of decimals.
fn keeps_own_type(data_type: &DataType) -> bool {
    match data_type {
        DataType::Struct(_) | DataType::Map { .. } | DataType::Decimal { .. } => true,
        DataType::Array { element, .. } => keeps_own_type(element),
        _ => false,
    }
}

/// A `Seq[Int]` takes an array that may have NULLs, as long as it has none.
fn with_nulls(data_type: &DataType) -> DataType {
    match data_type {
        DataType::Array { element, .. } => {
            DataType::Array { element: Box::new(with_nulls(element)), contains_null: true }
        }
        other => other.clone(),
    }
}
