//! The wire: generated code, the only place where wire types become domain types, the channel and server builders, and
//! what follows from a progress message.

pub mod channel;
pub mod convert;
pub mod csv;
mod disk;
pub mod json;
pub mod masters;
pub mod progress;
pub mod refusal;
pub mod tunnel;

/// Generated from `proto/firesteel/v1/*.proto`.
pub mod v1 {
    #![allow(clippy::all, missing_docs)]
    tonic::include_proto!("firesteel.v1");
}
