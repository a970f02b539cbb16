//! What the pages work out of the state and of what drivers have told, apart from how it is drawn.

pub mod allocation;
pub mod attention;
pub mod gantt;
pub mod graph;
pub mod skew;
pub mod submit_command;
pub mod timeline;
