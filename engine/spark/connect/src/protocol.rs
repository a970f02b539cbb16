//! Messages and calls, made from `protocol/*.proto`.

#![allow(clippy::all, clippy::pedantic, missing_docs)]

tonic::include_proto!("spark.connect");

/// All of them, as a `FileDescriptorSet`.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
