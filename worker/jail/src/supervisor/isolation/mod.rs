//! The means of isolation that a child applies to itself, and the pid namespace that its supervisor makes for it.

pub mod landlock;
pub mod mounts;
pub mod namespaces;
pub mod privileges;
pub mod seccomp;
