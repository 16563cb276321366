//! Warns of the sequences that the protection `skip-ahead` will stop or refuse.

use lamport_seq::__private::{SkipObstacle, Suggestion, admin};
use lamport_seq::SequenceName;
use lamport_seq::recovery::Declaration;

use crate::connection::Connection;
use crate::context::Context;
use crate::report::on_the_same_store;

/// Warns of these obstacles, unless the cluster never has to skip.
pub(crate) fn warn_of(
    context: &Context,
    connection: &Connection,
    obstacles: &[(SequenceName, SkipObstacle)],
) {
    let catalog = connection.client().catalog();
    if !obstacles.is_empty() && connection.wait(admin::can_lose_reservations(&catalog)) {
        print(context, obstacles);
    }
}

/// Warns of every sequence in the store that has an obstacle under `protection`.
pub(crate) fn warn_of_all(context: &Context, connection: &Connection, protection: Declaration) {
    let catalog = connection.client().catalog();
    match connection.wait(admin::skip_obstacles(&catalog, protection)) {
        Ok(obstacles) => print(context, &obstacles),
        Err(error) => {
            let warning = format!(
                "cannot tell whether every sequence can skip ahead: {error}; check that with {}",
                Suggestion::Doctor
            );
            context.printer.warning(&on_the_same_store(&warning, context));
        }
    }
}

fn print(context: &Context, obstacles: &[(SequenceName, SkipObstacle)]) {
    for (name, obstacle) in obstacles {
        context.printer.warning(&obstacle.problem(name));
        context.printer.note(&on_the_same_store(&obstacle.remedy(name), context));
    }
}
