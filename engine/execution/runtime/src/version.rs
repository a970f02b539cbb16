//! Which build this is. Drivers and executors exchange plans, which another build may read otherwise.

use datafusion::DATAFUSION_VERSION;
use std::sync::LazyLock;

/// The versions of Firesteel and DataFusion, and a checksum of how our own operators are written down: that changes between versions,
/// too. The shadow is a part of it, so that an executor that is not held to its driver's, such as an older worker's, gets no task.
pub static BUILD: LazyLock<String> = LazyLock::new(|| {
    let codec = include_bytes!("codec.rs").as_slice();
    let messages = include_bytes!("../../../../proto/firesteel/v1/plan.proto").as_slice();
    let own = crc32fast::hash(&[codec, messages].concat());
    let store = firesteel_shadow::Shadow::current().and_then(|shadow| shadow.store.as_ref());
    let shadow = store.map(|store| format!(", in the shadow {store}")).unwrap_or_default();
    format!("{} with DataFusion {DATAFUSION_VERSION}, {own:08x}{shadow}", env!("CARGO_PKG_VERSION"))
});
