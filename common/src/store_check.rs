//! What the engine tells `submit doctor URL` of a store.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    Good,
    Warning,
    Bad,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Finding {
    pub what: String,
    pub verdict: Verdict,
    pub how: String,
    /// The way out, unless it is good.
    pub hint: String,
}
