//! Run-time filters: the keys that a hash join has collected drop rows of other stages' scans before they are shuffled.
//!
//! DataFusion decides where such a filter may go (its dynamic filters), but can only fill one in within a process. Here a
//! join's task notes the keys of its build side ([`CollectKeysExec`]), the driver puts together what all tasks of the stage
//! have ([`Merger`]), and the scan's tasks wait for that ([`FilterRowsExec`]). Waiting costs nothing: the join takes no row of
//! the scan before it has its build side. In a query that runs stage by stage, the stage that makes the build side collects the
//! keys and the scan's stage follows it. A filter only ever drops rows that cannot match; without one, all rows pass.

mod bloom;
mod codec;
mod collect;
mod hub;
mod merge;
mod place;
mod rows;
mod scan;
mod service;

pub use bloom::{Bloom, InvalidBloom};
pub use collect::{CollectKeysExec, Collected, TaskKeys};
pub use hub::FilterHub;
pub use merge::{Keys, Merger, Part};
pub use place::{Placed, PlacedFilter, Run, place};
pub use rows::{FilterRowsExec, RowFilter};
pub use scan::{SelectiveScanExec, with_selective_scans};
pub use service::FilterService;
