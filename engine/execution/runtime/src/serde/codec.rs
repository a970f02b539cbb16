//! The operators that carry what would be lost on the way to executors.

use super::{CarrierExec, FoldedExec, KnownExec, PackedExec, Reading};
use crate::codec::{Converter, DecodeContext, PlanCodec, ProtoCodec};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::PhysicalPlanDecodeContext;
use firesteel_proto::v1;
use std::sync::Arc;

impl ProtoCodec for CarrierExec {
    type Message = v1::Carrier;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        let reading = |r: &Reading| v1::Reading { ignores_nulls: r.ignores_nulls, backwards: r.backwards };
        Ok(v1::Carrier { functions: self.readings.iter().map(reading).collect() })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        let reading = |r: v1::Reading| Reading { ignores_nulls: r.ignores_nulls, backwards: r.backwards };
        Ok(Arc::new(Self::restore(&at.input()?, sent.functions.into_iter().map(reading).collect())?))
    }
}

impl ProtoCodec for PackedExec {
    type Message = v1::Packed;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::Packed { plan: self.plan().to_vec() })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(FoldedExec::unpack(&sent.plan, at.context, at.converter)?))
    }
}

impl ProtoCodec for KnownExec {
    type Message = v1::Known;

    fn to_proto(&self, converter: &Converter<'_>) -> Result<Self::Message> {
        self.encode(&PlanCodec, converter)
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        let context = PhysicalPlanDecodeContext::new(at.context, &PlanCodec);
        Ok(Arc::new(Self::decode(at.input()?, &sent, &context, at.converter)?))
    }
}
