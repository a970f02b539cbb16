//! Bodies that go on where they broke off. `object_store` does so, too, but only within the time that it tries requests again, and a
//! file may take hours.

use bytes::Bytes;
use futures::stream::{BoxStream, StreamExt, try_unfold};
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore, Result};
use std::ops::Range;
use std::sync::Arc;

/// What is still to come of an object.
pub struct Rest {
    pub body: BoxStream<'static, Result<Bytes>>,
    pub range: Range<u64>,
    /// Of the object's version.
    pub tag: Option<String>,
}

impl Rest {
    /// The body, asked for again after each break as long as every request brings something.
    pub fn resumed(
        self,
        store: Arc<dyn ObjectStore>,
        location: Path,
        options: GetOptions,
    ) -> BoxStream<'static, Result<Bytes>> {
        if self.tag.is_none() {
            // It might be another file by then.
            return self.body;
        }
        let has_progressed = false;
        try_unfold((self, has_progressed), move |(mut rest, mut has_progressed)| {
            let (store, location, options) = (Arc::clone(&store), location.clone(), options.clone());
            async move {
                loop {
                    let error = match rest.body.next().await {
                        None => return Ok(None),
                        Some(Ok(bytes)) => {
                            rest.range.start += bytes.len() as u64;
                            return Ok(Some((bytes, (rest, true))));
                        }
                        Some(Err(error)) => error,
                    };
                    if !has_progressed || rest.range.is_empty() {
                        return Err(error);
                    }
                    tracing::info!("reading {location} goes on at byte {}: {error}", rest.range.start);
                    let range = Some(GetRange::Bounded(rest.range.clone()));
                    let options = GetOptions { if_match: rest.tag.clone(), range, ..options.clone() };
                    let Ok(result) = store.get_opts(&location, options).await else { return Err(error) };
                    rest.body = result.into_stream();
                    has_progressed = false;
                }
            }
        })
        .boxed()
    }
}
