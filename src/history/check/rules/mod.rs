//! One checker per property.

mod attempts;
mod bounds;
mod cause;
mod explained;
mod observe;
mod order;
mod ranges;
mod realtime;
mod stop;
mod unique;
mod watermarks;

use super::checker::Checker;

/// Returns all checkers. Stops are checked for a cause only if `explained_stops` is set.
pub(super) fn all(explained_stops: bool) -> Vec<Box<dyn Checker>> {
    let mut checkers: Vec<Box<dyn Checker>> = vec![
        Box::<unique::Unique>::default(),
        Box::<ranges::Ranges>::default(),
        Box::<attempts::Attempts>::default(),
        Box::<explained::Explained>::default(),
        Box::<bounds::Bounds>::default(),
        Box::<order::Order>::default(),
        Box::<realtime::RealTime>::default(),
        Box::<observe::Observations>::default(),
        Box::<watermarks::Watermarks>::default(),
        Box::<stop::Stops>::default(),
    ];
    if explained_stops {
        checkers.push(Box::<cause::Causes>::default());
    }
    checkers
}
