//! Checks the tables and lists of the specification row by row against the real server. A row is named after its
//! section.

mod adoption;
mod cleanup;
mod conditions;
mod guards;
mod permits;
mod points;
mod reconcile;
mod rendering;
mod reports;
mod steps;
