//! Avro's values and types as Spark has them. Pure.

use crate::orc::SPARK_TYPE;
use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, StructArray, UnionArray};
use arrow::compute::kernels::union_extract::union_extract;
use arrow::compute::kernels::zip::zip;
use arrow::compute::{cast, is_not_null};
use arrow::datatypes::{DataType as Arrow, Field as ArrowField, FieldRef, UnionFields};
use datafusion::error::Result;
use firesteel_spark_functions::spark_type;
use firesteel_spark_tree::{Condition, DataType, Field};
use std::sync::Arc;

/// A union of `int` and `long` becomes `long`, one of `float` and `double` becomes `double`, and any other a struct with a field for each
/// branch: `member0`, `member1` and so on.
pub fn without_unions(array: &ArrayRef) -> Result<ArrayRef> {
    let retyped = |field: &FieldRef, values: &dyn Array| {
        Arc::new(field.as_ref().clone().with_data_type(values.data_type().clone()).with_nullable(true))
    };
    Ok(match array.data_type() {
        Arrow::Union(branches, _) => of_union(array.as_union(), branches)?,
        Arrow::Struct(fields) => {
            let children: Vec<_> =
                array.as_struct().columns().iter().map(without_unions).collect::<Result<_>>()?;
            let fields = fields.iter().zip(&children).map(|(field, child)| retyped(field, child)).collect();
            Arc::new(StructArray::try_new_with_length(fields, children, array.nulls().cloned(), array.len())?)
        }
        Arrow::List(_) => {
            let (item, offsets, values, nulls) = array.as_list::<i32>().clone().into_parts();
            let values = without_unions(&values)?;
            Arc::new(ListArray::try_new(retyped(&item, &values), offsets, values, nulls)?)
        }
        Arrow::Map(..) => {
            let (entry, offsets, entries, nulls, _) = array.as_map().clone().into_parts();
            let values = without_unions(entries.column(1))?;
            let key = (Arc::clone(&entries.fields()[0]), Arc::clone(entries.column(0)));
            let entries = StructArray::from(vec![key, (retyped(&entries.fields()[1], &values), values)]);
            let entry = Arc::new(ArrowField::new(entry.name(), entries.data_type().clone(), false));
            Arc::new(MapArray::try_new(entry, offsets, entries, nulls, false)?)
        }
        _ => Arc::clone(array),
    })
}

fn of_union(union: &UnionArray, branches: &UnionFields) -> Result<ArrayRef> {
    let branches = branches.iter().filter(|(_, branch)| *branch.data_type() != Arrow::Null);
    let members = branches.map(|(_, branch)| without_unions(&union_extract(union, branch.name())?));
    let members = members.collect::<Result<Vec<_>>>()?;
    let widest = match members.iter().map(|member| member.data_type()).collect::<Vec<_>>()[..] {
        [_] => return Ok(Arc::clone(&members[0])),
        [Arrow::Int32, Arrow::Int64] | [Arrow::Int64, Arrow::Int32] => Some(Arrow::Int64),
        [Arrow::Float32, Arrow::Float64] | [Arrow::Float64, Arrow::Float32] => Some(Arrow::Float64),
        _ => None,
    };
    if let Some(widest) = widest {
        return Ok(zip(
            &is_not_null(&members[0])?,
            &cast(&members[0], &widest)?,
            &cast(&members[1], &widest)?,
        )?);
    }
    let field = |(index, member): (usize, &ArrayRef)| {
        ArrowField::new(format!("member{index}"), member.data_type().clone(), true)
    };
    let fields = members.iter().enumerate().map(field).collect();
    Ok(Arc::new(StructArray::try_new_with_length(fields, members, union.logical_nulls(), union.len())?))
}

/// Spark stores intervals as numbers, and names their type in an attribute.
pub fn column(field: &FieldRef) -> Result<Field, Condition> {
    let part = |field| column(field).map(|part| Box::new(part.data_type));
    let named =
        field.metadata().get(SPARK_TYPE).and_then(|name| DataType::from_ddl(name.trim_matches('"')).ok());
    let data_type = match (field.data_type(), named) {
        (Arrow::Int32, Some(months @ DataType::YearMonthInterval { .. })) => months,
        (Arrow::Int64, Some(micros @ DataType::DayTimeInterval { .. })) => micros,
        (Arrow::Struct(fields), _) => DataType::Struct(fields.iter().map(column).collect::<Result<_, _>>()?),
        (Arrow::List(item), _) => DataType::Array { element: part(item)?, contains_null: true },
        (Arrow::Map(entry, _), _) if let Arrow::Struct(parts) = entry.data_type() => {
            DataType::Map { key: part(&parts[0])?, value: part(&parts[1])?, value_contains_null: true }
        }
        (other, _) => spark_type(other)?,
    };
    Ok(Field::new(field.name(), data_type, true))
}
