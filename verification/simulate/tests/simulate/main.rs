//! Checks that the simulations are deterministic and exercise every kind of fault.

mod blocks;
mod claims;
mod crashes;
