//! The operators that carry what would be lost on the way to executors.

use super::{CarrierExec, Dropped, FileOptions, FoldedExec, KnownExec, PackedExec, Reading};
use crate::codec::{Converter, DecodeContext, PlanCodec, ProtoCodec};
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::PhysicalPlanDecodeContext;
use firesteel_proto::v1;
use std::sync::Arc;

impl ProtoCodec for CarrierExec {
    type Message = v1::Carrier;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::Carrier { dropped: Some(encode_dropped(self.dropped())) })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::restore(&at.input()?, decode_dropped(sent)?)?))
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

fn encode_dropped(dropped: &Dropped) -> v1::carrier::Dropped {
    match dropped {
        Dropped::Readings(readings) => {
            let reading =
                |r: &Reading| v1::Reading { ignores_nulls: r.ignores_nulls, backwards: r.backwards };
            v1::carrier::Dropped::Readings(v1::Readings { functions: readings.iter().map(reading).collect() })
        }
        Dropped::FileOptions(options) => {
            let options = options.clone();
            let metadata = options.metadata.into_iter().map(|(key, value)| v1::FileMetadata { key, value });
            v1::carrier::Dropped::FileOptions(v1::FileOptions {
                date_format: options.date_format,
                datetime_format: options.datetime_format,
                time_format: options.time_format,
                timestamp_format: options.timestamp_format,
                timestamp_tz_format: options.timestamp_tz_format,
                compression_level: options.compression_level,
                metadata: metadata.collect(),
            })
        }
    }
}

fn decode_dropped(carrier: v1::Carrier) -> Result<Dropped> {
    match carrier.dropped {
        Some(v1::carrier::Dropped::Readings(readings)) => {
            let reading = |r: v1::Reading| Reading { ignores_nulls: r.ignores_nulls, backwards: r.backwards };
            Ok(Dropped::Readings(readings.functions.into_iter().map(reading).collect()))
        }
        Some(v1::carrier::Dropped::FileOptions(options)) => Ok(Dropped::FileOptions(FileOptions {
            date_format: options.date_format,
            datetime_format: options.datetime_format,
            time_format: options.time_format,
            timestamp_format: options.timestamp_format,
            timestamp_tz_format: options.timestamp_tz_format,
            compression_level: options.compression_level,
            metadata: options.metadata.into_iter().map(|entry| (entry.key, entry.value)).collect(),
        })),
        None => not_impl_err!("something carried that this version does not know"),
    }
}
