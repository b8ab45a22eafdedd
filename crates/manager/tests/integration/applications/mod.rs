//! Applications against the real server, in process.

mod containers;
mod cue;
mod definitions;
mod deletion;
mod election;
mod fixture;
mod fleet;
mod keeping;
mod library;
mod life;
mod migration;
mod model;
mod placement;
mod policy_definitions;
mod races;
mod referring;
mod rendering;
mod replacement;
mod reported;
mod running;
mod safety;
mod scenarios;
mod schematics;
mod script;
mod steady;
mod steps;
