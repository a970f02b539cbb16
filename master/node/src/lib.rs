//! What a master does besides showing pages: a Raft group's member that schedules while it leads, and its gRPC services.
//!
//! ```text
//! services ──commands──► consensus ──Published──► leader (core::schedule, silence) ──commands──► consensus
//!    ▲  └── soft (heartbeats, progress)                 │
//!    └───── dispatch, to the streams it concerns ◄──────┘
//! ```

pub mod access;
pub mod actions;
pub mod always;
pub mod artifacts;
pub mod audit;
pub mod backup;
pub mod billing;
pub mod cluster;
pub mod consensus;
pub mod consumption;
pub mod counts;
pub mod disks;
pub mod dispatch;
pub mod duties;
pub mod exclusions;
pub mod formation;
pub mod history;
pub mod lapse;
pub mod leader;
pub mod level;
pub mod membership;
pub mod owners;
pub mod peers;
pub mod privacy;
pub mod queues;
pub mod reports;
pub mod services;
pub mod sessions;
pub mod soft;
pub mod standing;
pub mod status;
pub mod syncs;
pub mod tidying;
pub mod traces;
pub mod warehouse;
pub mod worker_channels;
