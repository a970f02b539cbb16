//! Operators on their way to executors.

use super::aggregate::Call;
use super::{Aggregate, Deduplicate, GlobalLimit, Join, JoinSide, StatefulOperator};
use crate::codec::{schema_of, stored_types, types_of};
use arrow::datatypes::{DataType, Schema};
use datafusion::common::internal_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::{FunctionRegistry, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::aggregate::AggregateExprBuilder;
use datafusion_proto::physical_plan::DefaultPhysicalExtensionCodec;
use datafusion_proto::physical_plan::from_proto::parse_physical_expr;
use datafusion_proto::physical_plan::to_proto::serialize_physical_expr;
use datafusion_proto::protobuf::PhysicalExprNode;
use prost::Message;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum EncodedOperator {
    Aggregate(EncodedAggregate),
    Deduplicate(Deduplicate),
    GlobalLimit(GlobalLimit),
    Join(EncodedJoin),
}

impl EncodedOperator {
    pub fn decode(&self, context: &TaskContext) -> Result<Box<dyn StatefulOperator>> {
        Ok(match self {
            Self::Aggregate(aggregate) => Box::new(aggregate.decode(context)?),
            Self::Deduplicate(deduplicate) => Box::new(deduplicate.clone()),
            Self::GlobalLimit(limit) => Box::new(limit.clone()),
            Self::Join(join) => Box::new(join.decode(context)?),
        })
    }

    /// Has an aggregation take the output of its [`super::PartialAggregate`]. False for other operators.
    pub fn expect_partial_states(&mut self) -> bool {
        let Self::Aggregate(aggregate) = self else { return false };
        aggregate.takes_states = true;
        true
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct EncodedExpr(Vec<u8>);

impl EncodedExpr {
    fn new(expr: &Arc<dyn PhysicalExpr>) -> Result<Self> {
        Ok(Self(serialize_physical_expr(expr, &DefaultPhysicalExtensionCodec {})?.encode_to_vec()))
    }

    fn decode(&self, input: &Schema, context: &TaskContext) -> Result<Arc<dyn PhysicalExpr>> {
        let node = PhysicalExprNode::decode(self.0.as_slice())
            .map_err(|error| internal_datafusion_err!("{error}"))?;
        parse_physical_expr(&node, context, input, &DefaultPhysicalExtensionCodec {})
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EncodedAggregate {
    #[serde(with = "stored_types")]
    input: Vec<DataType>,
    /// The type of a function's state may depend on it.
    nullable: Vec<bool>,
    keys: usize,
    calls: Vec<EncodedCall>,
    event_time: Option<usize>,
    has_sessions: bool,
    takes_states: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct EncodedCall {
    function: String,
    arguments: Vec<EncodedExpr>,
    filter: Option<EncodedExpr>,
    is_distinct: bool,
    ignores_nulls: bool,
}

impl EncodedAggregate {
    pub(super) fn new(aggregate: &Aggregate) -> Result<Self> {
        let call = |Call { function, filter, .. }: &Call| {
            Ok(EncodedCall {
                function: function.fun().name().to_owned(),
                arguments: function.expressions().iter().map(EncodedExpr::new).collect::<Result<_>>()?,
                filter: filter.as_ref().map(EncodedExpr::new).transpose()?,
                is_distinct: function.is_distinct(),
                ignores_nulls: function.ignore_nulls(),
            })
        };
        Ok(Self {
            input: types_of(&aggregate.input),
            nullable: aggregate.input.fields().iter().map(|field| field.is_nullable()).collect(),
            keys: aggregate.keys,
            calls: aggregate.calls.iter().map(call).collect::<Result<_>>()?,
            event_time: aggregate.event_time,
            has_sessions: aggregate.has_sessions,
            takes_states: aggregate.takes_states,
        })
    }

    pub fn decode(&self, context: &TaskContext) -> Result<Aggregate> {
        let fields = schema_of(&self.input).fields;
        let fields = fields
            .iter()
            .zip(&self.nullable)
            .map(|(field, nullable)| field.as_ref().clone().with_nullable(*nullable));
        let input = Arc::new(Schema::new(Vec::from_iter(fields)));

        let expr = |expr: &EncodedExpr| expr.decode(&input, context);
        let call = |call: &EncodedCall| {
            let arguments = call.arguments.iter().map(expr).collect::<Result<_>>()?;
            let function = AggregateExprBuilder::new(context.udaf(&call.function)?, arguments)
                .schema(Arc::clone(&input))
                .alias(&call.function)
                .with_distinct(call.is_distinct)
                .with_ignore_nulls(call.ignores_nulls);
            Call::new(function.build()?, call.filter.as_ref().map(expr).transpose()?)
        };

        let calls = self.calls.iter().map(call).collect::<Result<_>>()?;
        let Self { keys, event_time, has_sessions, takes_states, .. } = *self;
        Ok(Aggregate { input, keys, calls, event_time, has_sessions, takes_states })
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EncodedJoin {
    kind: String,
    #[serde(with = "stored_types")]
    keys: Vec<DataType>,
    sides: [JoinSide; 2],
    condition: Option<EncodedExpr>,
}

impl EncodedJoin {
    pub(super) fn new(join: &Join) -> Result<Self> {
        let condition = join.condition.as_ref().map(EncodedExpr::new).transpose()?;
        Ok(Self {
            kind: join.kind.to_string(),
            keys: join.keys.clone(),
            sides: join.sides.clone(),
            condition,
        })
    }

    fn decode(&self, context: &TaskContext) -> Result<Join> {
        let both = schema_of(self.sides.iter().flat_map(|side| &side.columns));
        let condition =
            self.condition.as_ref().map(|condition| condition.decode(&both, context)).transpose()?;
        Ok(Join { kind: self.kind.parse()?, keys: self.keys.clone(), sides: self.sides.clone(), condition })
    }
}
