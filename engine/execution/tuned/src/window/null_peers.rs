//! DataFusion takes a `RANGE` frame that ends with `n PRECEDING` for complete once its row has come. But the frame of a NULL key is
//! all of its peers, and it would miss those in later batches.

use crate::fallback::Batches;
use arrow::compute::concat_batches;
use datafusion::logical_expr::{WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::WindowExpr;
use futures::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

/// The order key of such a frame.
pub fn key_with_null_peers(call: &dyn WindowExpr) -> Option<PhysicalExprRef> {
    let frame = call.get_window_frame();
    let is_affected =
        frame.units == WindowFrameUnits::Range && matches!(frame.end_bound, WindowFrameBound::Preceding(_));
    call.order_by().first().filter(|_| is_affected).map(|key| Arc::clone(&key.expr))
}

/// Joins each batch that ends with a NULL key to the next.
pub fn in_one_batch(batches: Batches, call: &dyn WindowExpr) -> Batches {
    let Some(key) = key_with_null_peers(call) else { return batches };

    let next = |(mut batches, key): (Batches, PhysicalExprRef)| async move {
        let mut held = Vec::new();
        while let Some(batch) = batches.try_next().await? {
            let Some(last) = batch.num_rows().checked_sub(1) else { continue };
            let last_key = key.evaluate(&batch.slice(last, 1))?.into_array(1)?;
            held.push(batch);
            if last_key.logical_null_count() == 0 {
                break;
            }
        }

        let Some(first) = held.first() else { return Ok(None) };
        Ok(Some((concat_batches(first.schema_ref(), &held)?, (batches, key))))
    };
    stream::try_unfold((batches.fuse().boxed(), key), next).boxed()
}
