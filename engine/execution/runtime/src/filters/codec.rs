//! The operators of filters on the way to executors.

use super::{CollectKeysExec, Collected, FilterRowsExec, RowFilter, SelectiveScanExec};
use crate::codec::{Converter, DecodeContext, ProtoCodec, columns, indexes};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_proto::v1;
use std::sync::Arc;

impl ProtoCodec for CollectKeysExec {
    type Message = v1::CollectKeys;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        let what = self.what();
        Ok(v1::CollectKeys {
            scope: what.scope.clone(),
            filter: what.filter,
            keys: indexes(&what.columns),
            has_all_keys: what.has_all_keys,
        })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        let v1::CollectKeys { scope, filter, keys, has_all_keys } = sent;
        Ok(Arc::new(Self::try_new(
            at.input()?,
            Collected { scope, filter, columns: columns(keys), has_all_keys },
        )?))
    }
}

fn sent(scope: &str, filters: &[RowFilter]) -> v1::FilterRows {
    let filter = |f: &RowFilter| v1::RowFilter { filter: f.filter, keys: indexes(&f.columns) };
    v1::FilterRows { scope: scope.to_owned(), filters: filters.iter().map(filter).collect() }
}

fn arrived(filters: Vec<v1::RowFilter>) -> Vec<RowFilter> {
    filters.into_iter().map(|f| RowFilter { filter: f.filter, columns: columns(f.keys) }).collect()
}

impl ProtoCodec for FilterRowsExec {
    type Message = v1::FilterRows;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(sent(self.scope(), self.filters()))
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::try_new(at.input()?, sent.scope, arrived(sent.filters))?))
    }
}

impl ProtoCodec for SelectiveScanExec {
    type Message = v1::FilterRows;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(sent(&self.scope, &self.filters))
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(at.input()?, sent.scope, arrived(sent.filters))))
    }
}
