//! Passes, kernels and solvers against their definitions, on random rows that are split in any way.

mod clusters;
mod codecs;
mod dataset;
mod factors;
mod gradients;
mod kernels;
mod patterns;
mod solvers;
mod statistics;
mod text;
mod trees;
