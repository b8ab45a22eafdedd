//! Sends bad input of every kind to the built server. Each request must get a proper response, and the server must stay
//! healthy.

mod bodies;
mod connections;
mod metadata;
mod parameters;
mod patches;
mod random;
mod support;
