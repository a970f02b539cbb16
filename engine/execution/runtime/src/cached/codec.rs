//! The scan of a cached table on the way to executors.

use super::{CachedScanExec, Piece, Place};
use crate::codec::{Converter, DecodeContext, ProtoCodec, columns, indexes};
use datafusion::error::DataFusionError;
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_proto::v1;
use firesteel_sources::codec::{decode_schema, encode_schema};
use std::sync::Arc;

impl ProtoCodec for CachedScanExec {
    type Message = v1::CachedScan;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        let piece = |piece: &Piece| v1::CachedPiece {
            output: piece.output.to_string(),
            partition: piece.partition,
            location: piece.place as u32,
            bytes: piece.bytes,
        };
        let place = |place: &Place| v1::Location {
            worker_id: place.worker.clone(),
            address: place.address.clone(),
            dir: place.dir.clone(),
            machine: place.machine.clone(),
        };
        Ok(v1::CachedScan {
            table: self.table().to_owned(),
            schema: encode_schema(self.stored_schema())?,
            columns: indexes(self.columns()),
            partitions: self
                .partitions()
                .iter()
                .map(|pieces| v1::CachedPartition { pieces: pieces.iter().map(piece).collect() })
                .collect(),
            locations: self.places().iter().map(place).collect(),
        })
    }

    fn from_proto(scan: Self::Message, _: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        let schema = decode_schema(&scan.schema)?;
        let piece = |piece: v1::CachedPiece| {
            Ok(Piece {
                output: piece.output.parse().map_err(|e| DataFusionError::External(Box::new(e)))?,
                partition: piece.partition,
                place: piece.location as usize,
                bytes: piece.bytes,
            })
        };
        let place = |location: v1::Location| Place {
            worker: location.worker_id,
            address: location.address,
            dir: location.dir,
            machine: location.machine,
        };
        let partitions = scan
            .partitions
            .into_iter()
            .map(|partition| partition.pieces.into_iter().map(piece).collect::<Result<_>>())
            .collect::<Result<_>>()?;
        let places = scan.locations.into_iter().map(place).collect();
        Ok(Arc::new(Self::try_new(scan.table, schema, columns(scan.columns), partitions, Arc::new(places))?))
    }
}
