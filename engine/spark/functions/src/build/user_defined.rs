//! Values of user-defined types as what stores them, and the vectors of `pyspark.ml` as arrays.

use super::{Built, known_text, to};
use crate::coerce::is_number;
use crate::operators::{one, two};
use crate::signature::unexpected;
use crate::{Session, Typed, table};
use firesteel_spark_tree::{Condition, DataType, UserDefined};

pub(crate) fn unwrap_udt(arguments: Vec<Typed>, _: &Session) -> Built {
    let value = one("unwrap_udt", arguments)?;
    match value.data_type {
        DataType::UserDefined(own) => Ok(Typed { data_type: own.stored, ..value }),
        other => Err(unexpected("unwrap_udt", 0, "\"USERDEFINEDTYPE\"", &other)),
    }
}

pub(crate) fn vector_to_array(arguments: Vec<Typed>, session: &Session) -> Built {
    let [vector, dtype] = two("vector_to_array", arguments)?;
    if !matches!(&vector.data_type, DataType::UserDefined(own) if own.is_vector()) {
        return Err(unexpected("vector_to_array", 0, "\"VECTOR\"", &vector.data_type));
    }
    let element = match known_text("vector_to_array", "dtype", &dtype)?.as_str() {
        "float64" => DataType::Double,
        "float32" => DataType::Float,
        other => {
            let message = format!("`dtype` of `vector_to_array` is float64 or float32, not {other:?}");
            return Err(Condition::new("INVALID_PARAMETER_VALUE.DTYPE", "22023", message)
                .raised_as("org.apache.spark.sql.AnalysisException"));
        }
    };
    let doubles =
        table::call("vector_to_array", vec![vector], (array_of(DataType::Double, false), false), session)?;
    to(doubles, &array_of(element, false), session)
}

pub(crate) fn array_to_vector(arguments: Vec<Typed>, session: &Session) -> Built {
    let array = one("array_to_vector", arguments)?;
    if !matches!(&array.data_type, DataType::Array { element, .. } if is_number(element) || **element == DataType::Null)
    {
        return Err(unexpected("array_to_vector", 0, "\"ARRAY\" of numbers", &array.data_type));
    }
    let doubles = to(array, &array_of(DataType::Double, true), session)?;
    let vector = DataType::UserDefined(Box::new(UserDefined::vector()));
    table::call("array_to_vector", vec![doubles], (vector, true), session)
}

fn array_of(element: DataType, contains_null: bool) -> DataType {
    DataType::Array { element: Box::new(element), contains_null }
}
