//! `lseq lease status`

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use lamport_seq::__private::text::{visible, visible_name};
use lamport_seq::LeaseInfo;
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::Exit;

/// Show who holds a lease
///
/// A crashed holder is shown, with the state `expired` once its TTL has passed, until another
/// client takes over.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"With --json:
  {"lease":..,"state":..,"holder":..,"fencing_token":..,"ttl_ms":..,"renewed_ms":..}.
state is held, expired or free. renewed_ms is Unix time in milliseconds, from the holder's clock.
If the lease has not been held for 30 days, all fields after state are null."#)]
pub(crate) struct Args {
    /// Lease name
    name: String,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let name = crate::commands::name(&self.name)?;
        let connection = context.connect_to_read()?;

        let (text, object) = match connection.wait(connection.catalog().lease(&name))? {
            Some(info) => (text(&info), object(&info)),
            None => (
                format!("lease          {}\nstate          free", visible_name(name.as_str())),
                json!({
                    "lease": name.as_str(), "state": "free", "holder": null, "fencing_token": null,
                    "ttl_ms": null, "renewed_ms": null,
                }),
            ),
        };
        context.printer.answer(text, &object)?;
        Ok(Exit::Done)
    }
}

/// Returns the state for display only: it compares the wall clocks of two machines.
pub(super) fn state(info: &LeaseInfo) -> &'static str {
    match info.ttl {
        None => "free",
        Some(ttl) if age(info) > ttl => "expired",
        Some(_) => "held",
    }
}

/// Returns the time since the last renewal or release.
fn age(info: &LeaseInfo) -> Duration {
    SystemTime::now().duration_since(info.renewed).unwrap_or_default()
}

fn text(info: &LeaseInfo) -> String {
    let is_held = info.ttl.is_some();
    let holder_label = if is_held { "holder" } else { "last holder" };
    let age_label = if is_held { "last renewal" } else { "released" };

    let mut lines = vec![
        format!("lease          {}", visible_name(info.name.as_str())),
        format!("state          {}", state(info)),
        format!("{holder_label:<14} {}", visible(&info.holder)),
        format!("fencing token  {}", info.fencing_token),
    ];
    if let Some(ttl) = info.ttl {
        lines.push(format!("ttl            {ttl:?}"));
    }
    lines.push(format!("{age_label:<14} {} s ago", age(info).as_secs()));
    lines.join("\n")
}

/// Converts a lease's status to JSON.
pub(super) fn object(info: &LeaseInfo) -> Value {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let renewed = info.renewed.duration_since(UNIX_EPOCH).unwrap_or_default();
    json!({
        "lease": info.name.as_str(),
        "state": state(info),
        "holder": info.holder,
        "fencing_token": info.fencing_token,
        "ttl_ms": info.ttl.map(millis),
        "renewed_ms": millis(renewed),
    })
}
