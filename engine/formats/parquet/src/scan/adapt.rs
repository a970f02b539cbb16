//! Columns that DataFusion's casts would get wrong or refuse: old calendars, names in another case, structs that have changed, NaN,
//! shredded variants.
//!
//! Such a column is wrapped in an expression. Filters on it then prune nothing, which is right: the statistics are of the stored values.

use super::{int96, lossy, nanoseconds, variant};
use crate::file::ParquetFile;
use crate::schema::leaf_types;
use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, RecordBatch, StructArray};
use arrow::datatypes::{DataType, FieldRef, Fields, Schema, SchemaRef};
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::ColumnarValue;
use datafusion::physical_expr::expressions::{CastExpr, Column};
use datafusion::physical_expr::{PhysicalExpr, PhysicalExprRef, ScalarFunctionExpr};
use datafusion::physical_expr_adapter::{
    DefaultPhysicalExprAdapter, PhysicalExprAdapter, PhysicalExprAdapterFactory,
};
use firesteel_sources::columnar::{Rebase, canonical_nans, evolve, find_field, has_floats, map_leaves};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// How one column of a file becomes the table's.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Conversion {
    to: FieldRef,
    /// For each of the column's leaves.
    rebases: Vec<Option<Rebase>>,
    case_sensitive: bool,
    /// For errors.
    file: String,
}

/// By the index of the column in the file.
#[derive(Debug, Clone)]
pub struct Conversions(BTreeMap<usize, Conversion>);

impl Conversions {
    /// `None` if the library's adapter is right for the whole file.
    pub fn of(file: &ParquetFile, address: &str, table: &Fields, case_sensitive: bool) -> Option<Self> {
        let own = file.schema.fields();
        let may_have_nans = own.iter().any(|field| has_floats(field.data_type()));
        if own == table && file.rebases.iter().all(Option::is_none) {
            return may_have_nans.then(|| Self(BTreeMap::new()));
        }
        let mut leaves = file.rebases.iter().cloned();
        let rebases = own.iter().map(|field| {
            let count = leaf_types(&Fields::from([Arc::clone(field)])).len();
            leaves.by_ref().take(count).collect::<Vec<_>>()
        });
        let rebases: Vec<_> = rebases.collect();
        let conversion = |(at, to): (usize, &FieldRef)| {
            let in_place = own.get(at).is_some_and(|field| field.name() == to.name());
            let index = if in_place { at } else { find_field(own, table, to.name(), case_sensitive)? };
            let is_plain = own[index].name() == to.name()
                && rebases[index].iter().all(Option::is_none)
                && library_casts(own[index].data_type(), to.data_type());
            (!is_plain).then(|| {
                let (to, rebases, file) = (Arc::clone(to), rebases[index].clone(), address.to_owned());
                (index, Conversion { to, rebases, case_sensitive, file })
            })
        };
        let all: BTreeMap<_, _> = table.iter().enumerate().filter_map(conversion).collect();
        (may_have_nans || !all.is_empty()).then_some(Self(all))
    }

    pub fn has(&self, column: &str) -> bool {
        self.0.values().any(|conversion| conversion.to.name() == column)
    }
}

/// Where its cast is right, the library is better: it reads only the fields of a struct that a query names.
fn library_casts(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (DataType::FixedSizeBinary(int96::BYTES), DataType::Timestamp(..)) => false,
        _ if lossy::is_raw_text(from) || variant::is_shredded(from, to) || nanoseconds::are_cut(from, to) => {
            false
        }
        (DataType::Struct(from), DataType::Struct(to)) => to.iter().all(|to| {
            from.find(to.name()).is_some_and(|(_, from)| library_casts(from.data_type(), to.data_type()))
        }),
        (DataType::List(from), DataType::List(to)) => library_casts(from.data_type(), to.data_type()),
        _ => from == to || !from.is_nested(),
    }
}

/// The column with strings for its raw text, and with plain variants for its shredded ones. `to` is the table's type.
fn decoded(array: &ArrayRef, to: &DataType, case_sensitive: bool) -> Result<ArrayRef> {
    let retyped = |field: &FieldRef, values: &dyn Array| {
        Arc::new(field.as_ref().clone().with_data_type(values.data_type().clone()))
    };
    let structure = |rows: &StructArray, wanted: &dyn Fn(usize) -> Option<FieldRef>| {
        let child = |(at, child): (usize, &ArrayRef)| match wanted(at) {
            Some(field) => decoded(child, field.data_type(), case_sensitive),
            None => Ok(Arc::clone(child)),
        };
        let children = rows.columns().iter().enumerate().map(child).collect::<Result<Vec<_>>>()?;
        let fields =
            rows.fields().iter().zip(&children).map(|(field, child)| retyped(field, child)).collect();
        Result::<_>::Ok(StructArray::try_new_with_length(
            fields,
            children,
            rows.nulls().cloned(),
            rows.len(),
        )?)
    };
    Ok(match (array.data_type(), to) {
        (from, to) if from == to => Arc::clone(array),
        (from, to) if lossy::is_raw_text(from) && to.is_string() => lossy::strings(array)?,
        (DataType::FixedSizeBinary(int96::BYTES), DataType::Timestamp(..)) => int96::timestamps(array),
        (from, to) if nanoseconds::are_cut(from, to) => nanoseconds::checked(array)?,
        (from, to) if variant::is_shredded(from, to) => variant::unshredded(array.as_struct())?,
        (DataType::Struct(own), DataType::Struct(fields)) => {
            let wanted =
                |at: usize| fields.get(find_field(fields, own, own[at].name(), case_sensitive)?).cloned();
            Arc::new(structure(array.as_struct(), &wanted)?)
        }
        (DataType::List(_), DataType::List(item)) => {
            let (own, offsets, values, nulls) = array.as_list::<i32>().clone().into_parts();
            let values = decoded(&values, item.data_type(), case_sensitive)?;
            Arc::new(ListArray::try_new(retyped(&own, &values), offsets, values, nulls)?)
        }
        (DataType::Map(..), DataType::Map(entry, _)) if let DataType::Struct(fields) = entry.data_type() => {
            let (own, offsets, entries, nulls, is_sorted) = array.as_map().clone().into_parts();
            let entries = structure(&entries, &|at| fields.get(at).cloned())?;
            Arc::new(MapArray::try_new(retyped(&own, &entries), offsets, entries, nulls, is_sorted)?)
        }
        _ => Arc::clone(array),
    })
}

impl PhysicalExprAdapterFactory for Conversions {
    fn create(&self, table: SchemaRef, file: SchemaRef) -> Result<Arc<dyn PhysicalExprAdapter>> {
        let converted =
            |(index, field)| Arc::clone(self.0.get(&index).map_or(field, |conversion| &conversion.to));
        let converted = Schema::new(file.fields().iter().enumerate().map(converted).collect::<Fields>());
        let library = DefaultPhysicalExprAdapter::new(Arc::clone(&table), Arc::new(converted));

        let is_only_checked = |index: &usize, conversion: &Conversion| {
            let stored = file.field(*index);
            stored.name() == conversion.to.name()
                && conversion.rebases.iter().all(Option::is_none)
                && nanoseconds::are_cut(stored.data_type(), conversion.to.data_type())
        };
        let mut others = self.clone();
        others.0.retain(|index, conversion| !is_only_checked(index, conversion));
        let for_filters =
            (others.0.len() < self.0.len()).then(|| others.create(Arc::clone(&table), Arc::clone(&file)));
        Ok(Arc::new(Adapter {
            library,
            table,
            file,
            conversions: self.clone(),
            for_filters: for_filters.transpose()?,
        }))
    }
}

#[derive(Debug)]
struct Adapter {
    /// Sees the converted columns as the table has them.
    library: DefaultPhysicalExprAdapter,
    file: SchemaRef,
    conversions: Conversions,
    table: SchemaRef,
    /// A filter on nanoseconds keeps its pruning. They are checked where the column is read for the filter above.
    for_filters: Option<Arc<dyn PhysicalExprAdapter>>,
}

impl PhysicalExprAdapter for Adapter {
    fn rewrite(&self, expr: PhysicalExprRef) -> Result<PhysicalExprRef> {
        if let Some(adapter) = &self.for_filters
            && expr.data_type(&self.table).is_ok_and(|own| own == DataType::Boolean)
        {
            return adapter.rewrite(expr);
        }

        let converted = |part: PhysicalExprRef| {
            let index = part.downcast_ref::<Column>().map(Column::index);
            let Some((index, conversion)) = index.and_then(|index| self.conversions.0.get_key_value(&index))
            else {
                return Ok(Transformed::no(part));
            };
            let stored = self.file.field(*index);
            let input: PhysicalExprRef = Arc::new(Column::new(stored.name(), *index));
            let is_only_renamed = stored.data_type() == conversion.to.data_type()
                && conversion.rebases.iter().all(Option::is_none);
            Ok(Transformed::yes(match is_only_renamed {
                true => input,
                false => Arc::new(ConvertExpr { input: [input], conversion: conversion.clone() }),
            }))
        };
        // As far out as the library still sees which fields of a struct are read.
        let canonical = |part: PhysicalExprRef| {
            if !is_stored(&part) {
                return Ok(Transformed::no(part));
            }
            let to = part.return_field(&self.file)?;
            // Integers that are cast to floats keep their pruning.
            let stored = part.downcast_ref::<CastExpr>().map_or(&part, CastExpr::expr);
            if !has_floats(to.data_type()) || !has_floats(&stored.data_type(&self.file)?) {
                return Ok(Transformed::new(part, false, TreeNodeRecursion::Jump));
            }
            let conversion =
                Conversion { to, rebases: Vec::new(), case_sensitive: true, file: String::new() };
            Ok(Transformed::new(
                Arc::new(ConvertExpr { input: [part], conversion }) as _,
                true,
                TreeNodeRecursion::Jump,
            ))
        };
        self.library.rewrite(expr)?.transform_up(converted).data()?.transform_down(canonical).data()
    }
}

/// Whether it is a column or a field within one, perhaps cast.
fn is_stored(expr: &PhysicalExprRef) -> bool {
    let is_access = expr.is::<CastExpr>()
        || expr.downcast_ref::<ScalarFunctionExpr>().is_some_and(|function| function.name() == "get_field");
    expr.is::<Column>() || is_access && expr.children().first().is_some_and(|input| is_stored(input))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct ConvertExpr {
    input: [PhysicalExprRef; 1],
    conversion: Conversion,
}

impl fmt::Display for ConvertExpr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "convert({})", self.input[0])
    }
}

impl PhysicalExpr for ConvertExpr {
    fn return_field(&self, _input: &Schema) -> Result<FieldRef> {
        Ok(Arc::clone(&self.conversion.to))
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        let Conversion { to, rebases, case_sensitive, file } = &self.conversion;
        let stored = self.input[0].evaluate(batch)?.into_array(batch.num_rows())?;
        let mut leaves = rebases.iter();
        let rebased = match rebases.iter().any(Option::is_some) {
            true => map_leaves(&stored, &mut |leaf| match leaves.next() {
                Some(Some(rebase)) => rebase.apply(leaf),
                _ => Ok(Arc::clone(leaf)),
            }),
            false => Ok(stored),
        };
        let plain = rebased.and_then(|rebased| decoded(&rebased, to.data_type(), *case_sensitive));
        let converted = plain.and_then(|plain| evolve(&plain, to.data_type(), *case_sensitive));
        let converted = converted.and_then(|converted| canonical_nans(&converted));
        converted.map(ColumnarValue::Array).map_err(|error| crate::file::named(file, error))
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        self.input.iter().collect()
    }

    fn with_new_children(self: Arc<Self>, children: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        let Ok(input) = children.try_into() else { return internal_err!("a conversion has one input") };
        Ok(Arc::new(Self { input, conversion: self.conversion.clone() }))
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.input[0].fmt_sql(f)
    }
}
