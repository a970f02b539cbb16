//! The operators of rules, and those of recursive queries, which DataFusion does not encode, on the way to executors.

use super::rules::unsure::UnsureExec;
use crate::codec::{Converter, DecodeContext, ProtoCodec, columns, indexes};
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::recursive_query::RecursiveQueryExec;
use datafusion::physical_plan::work_table::WorkTableExec;
use firesteel_proto::v1;
use firesteel_sources::codec::{decode_schema, encode_schema};
use std::sync::Arc;

impl ProtoCodec for UnsureExec {
    type Message = v1::Unsure;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::Unsure { unsorted: indexes(self.unsorted()) })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(at.input()?, columns(sent.unsorted))))
    }
}

impl ProtoCodec for WorkTableExec {
    type Message = v1::WorkTable;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::WorkTable { name: self.name().to_owned(), schema: encode_schema(&self.schema())? })
    }

    fn from_proto(sent: Self::Message, _: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(sent.name, decode_schema(&sent.schema)?, None)?))
    }
}

impl ProtoCodec for RecursiveQueryExec {
    type Message = v1::RecursiveQuery;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::RecursiveQuery {
            name: self.name().to_owned(),
            schema: encode_schema(&self.schema())?,
            is_distinct: self.is_distinct(),
        })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        decode_recursive(sent, at.inputs)
    }
}

/// A work table says which columns it reads, not where they are in the query's: that is found by their names.
fn decode_recursive(
    query: v1::RecursiveQuery,
    inputs: &[Arc<dyn ExecutionPlan>],
) -> Result<Arc<dyn ExecutionPlan>> {
    let [first, repeated] = inputs else {
        return internal_err!("{} inputs of a recursive query", inputs.len());
    };
    let schema = decode_schema(&query.schema)?;
    let repeated = Arc::clone(repeated).transform_up(|node| {
        let table = node.downcast_ref::<WorkTableExec>().filter(|table| table.name() == query.name);
        let Some(table) = table else { return Ok(Transformed::no(node)) };
        let read = table.schema();
        let columns = read.fields().iter().map(|field| Ok(schema.index_of(field.name())?));
        let columns = columns.collect::<Result<Vec<usize>>>()?;
        let table = WorkTableExec::new(query.name.clone(), Arc::clone(&schema), Some(columns))?;
        Ok(Transformed::yes(Arc::new(table) as Arc<dyn ExecutionPlan>))
    })?;
    let (first, name) = (Arc::clone(first), query.name.clone());
    Ok(Arc::new(RecursiveQueryExec::try_new(name, schema, first, repeated.data, query.is_distinct)?))
}
