//! Each SQL application records that its script is Spark's SQL.
//!
//! Up to release 0.5, a script without that record was DataFusion's SQL. Much text is valid in both and gives other
//! rows, so such an application fails, and never runs with another meaning.

use crate::settings::DIALECT;
use crate::{ApplicationKind, ApplicationSpec};
use std::collections::BTreeMap;

pub const SPARK: &str = "spark";

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this script was submitted in the dialect `firesteel`, which is gone: all scripts are Spark's SQL\n\
     hint: adapt it by the upgrade note \"One SQL\" in CHANGELOG.md, and submit it again with this release's \
     command and without --dialect firesteel"
)]
pub struct OldDialect;

/// Fails unless an application's settings have the record.
pub fn check_recorded(conf: &BTreeMap<String, String>) -> Result<(), OldDialect> {
    let is_recorded = conf.contains_key(DIALECT.about.name) && DIALECT.read(conf).is_ok();
    if is_recorded { Ok(()) } else { Err(OldDialect) }
}

impl ApplicationSpec {
    pub fn has_old_dialect(&self) -> bool {
        self.kind == ApplicationKind::Sql && check_recorded(&self.conf).is_err()
    }
}
