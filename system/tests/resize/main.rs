//! Image conversions: results, refusals and costs.
mod calibration;
mod corpus;
mod malformed;
mod memory;
mod people;
mod pictures;
mod poison;
mod properties;
