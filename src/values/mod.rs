//! Core value types: names, definitions, ID ranges and timestamps.

mod definition;
mod name;
mod range;
mod reservation;
mod timestamp;

pub(crate) use self::definition::SMALL_JUMP;
pub use self::definition::{Definition, DefinitionBuilder, InvalidDefinition};
pub use self::name::{InvalidName, SequenceName};
pub use self::range::{IdRange, Ids};
pub(crate) use self::reservation::Reservation;
pub use self::timestamp::{LamportTimestamp, ParseTimestampError};
