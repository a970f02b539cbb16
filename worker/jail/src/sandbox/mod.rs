//! What isolates a payload, how much of it this machine can give, and how that is told.
//!
//! The truth is per [`axis::Axis`]. A worker finds out at its start what it can promise, by running a real child through the whole
//! path (its `probe`); every launch then has to achieve at least that, or it fails: nothing ever falls back silently.
//!
//! | module | holds |
//! |---|---|
//! | [`axis`] | pure: axes, states, the table, what is required of it |
//! | [`facts`] | pure: from what the steps of a launch did to the table |
//! | [`spec`] | what a supervisor is told to do |
//! | [`files`] | pure: which paths a payload may read and write |
//! | [`ports`] | pure: where a payload may connect to |
//! | [`cgroup`] | control groups, versions 1 and 2: finding, making, limiting, reading, removing |
//! | [`excess`] | pure: the cause of death in words |
//! | [`inside`] | what that child looks at |
//! | [`users`] | which user an application runs as |

pub mod axis;
pub mod cgroup;
pub mod excess;
pub mod facts;
pub mod files;
pub mod inside;
pub mod ports;
pub mod spec;
pub mod users;
