//! Privilege and authentication checks.
//!
//! Clients reserve IDs in the `counters` table, and use the `watermarks` table to notice lost
//! writes.

use std::collections::{BTreeMap, BTreeSet};

use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::store::cql::CqlStore;

use super::replicas::is_attempt;
use super::{CheckResult, SkipReason, applicable};
use crate::facts::{Cluster, Facts, Keyspace, Permission, ReadResult, Role};
use crate::finding::{Draft, Fix};
use crate::format::{join_names, join_sequences, verb};

const LEAST_PRIVILEGE: &str =
    "give clients a dedicated role with only the privileges in cql/grants.cql";

fn role(facts: &Facts) -> Result<(&Cluster, &Role), SkipReason> {
    let cluster = applicable(facts.cluster.as_ref())?;
    Ok((cluster, applicable(cluster.role.as_ref())?))
}

pub(super) fn superuser(facts: &Facts) -> CheckResult {
    let (_, role) = role(facts)?;
    let problem = format!("{} is a superuser: a mistake can damage any data", role.name);
    Ok(Draft::new(problem, Fix::manual(LEAST_PRIVILEGE)).when(*role.is_superuser.as_ref()?))
}

/// Returns whether `resource` includes every table of `keyspace`.
fn includes_keyspace(resource: &str, keyspace: &str) -> bool {
    resource == "<all keyspaces>"
        || resource == format!("<keyspace {keyspace}>")
        || resource == format!("<all tables in {keyspace}>")
}

/// Returns whether `permission` grants more on `keyspace` than a client needs.
fn is_excessive(permission: &Permission, keyspace: &str) -> bool {
    let Permission { resource, name, .. } = permission;
    let is_inherited = includes_keyspace(resource, keyspace);
    let is_ours = is_inherited || resource.starts_with(&format!("<table {keyspace}."));
    is_ours
        && match name.as_str() {
            "ALTER" | "DROP" | "AUTHORIZE" => true,
            "MODIFY" => is_inherited,
            _ => false,
        }
}

pub(super) fn wide_rights(facts: &Facts) -> CheckResult {
    let (cluster, role) = role(facts)?;
    let own = role.own.as_ref()?;
    let excessive =
        own.iter().filter(|permission| is_excessive(permission, &cluster.keyspace.name));
    let excessive: BTreeSet<_> =
        excessive.map(|p| format!("{} on {}", p.name, p.resource)).collect();
    let problem = format!(
        "{} has more privileges than a client needs: {}",
        role.name,
        join_names(&excessive)
    );
    Ok(Draft::new(problem, Fix::manual(LEAST_PRIVILEGE)).when(!excessive.is_empty()))
}

/// Reports roles that can modify the sequences but cannot use the `watermarks` table.
pub(super) fn missing_watermark_grants(facts: &Facts) -> Vec<Draft> {
    // Without a cluster and a login, there are no privileges to check.
    let Ok((Cluster { keyspace, .. }, role)) = role(facts) else { return Vec::new() };
    missing_grants(keyspace, role, &keyspace.watermarks, &role.on_watermarks)
}

/// Reports roles that can modify the sequences but cannot use the `ceilings` table.
pub(super) fn missing_ceiling_grants(facts: &Facts) -> Vec<Draft> {
    let Ok((Cluster { keyspace, .. }, role)) = role(facts) else { return Vec::new() };
    missing_grants(keyspace, role, &keyspace.ceilings, &role.on_ceilings)
}

/// Reports roles that can modify the sequences but cannot use `table`. `on_table` has the
/// permissions of all roles on it.
fn missing_grants(
    keyspace: &Keyspace,
    role: &Role,
    table: &str,
    on_table: &ReadResult<Vec<Permission>>,
) -> Vec<Draft> {
    let own = match &role.own {
        Ok(own) => own,
        Err(unreadable) => return vec![Draft::unreadable(unreadable)],
    };

    let mut found = Vec::new();
    let mut by_role = BTreeMap::<_, Vec<_>>::new();
    match (&role.on_counters, on_table) {
        (Ok(on_counters), Ok(on_table)) => {
            for permission in on_counters.iter().chain(on_table) {
                by_role.entry(&permission.role).or_default().push(permission);
            }
        }
        (Err(unreadable), _) | (_, Err(unreadable)) => found.push(Draft::unreadable(unreadable)),
    }
    // The logged-in role has its own listing, so it is checked even if the others are unreadable.
    by_role.insert(&role.name, own.iter().collect());

    let mut roles = Vec::new();
    let mut grants = Vec::new();
    for (role, permissions) in by_role {
        let missing = needed_grants(role, &permissions, keyspace, table);
        if !missing.is_empty() {
            roles.push(role);
            grants.extend(missing);
        }
    }

    let problem = format!(
        "allocation fails for {}, which can modify the sequences but cannot use {table}",
        join_names(&roles)
    );
    // Another role need not belong to a client.
    let draft = Draft::new(problem, Fix::run(grants)).advice_if(!roles.contains(&&role.name));
    found.extend(draft.when(!roles.is_empty()));
    found
}

/// Returns the grants on `table` that `role` lacks, or none if it cannot modify `counters`.
fn needed_grants(
    role: &str,
    permissions: &[&Permission],
    keyspace: &Keyspace,
    table: &str,
) -> Vec<String> {
    let has = |privilege: &str, table: &str| {
        let table = format!("<table {}>", table.replace('"', ""));
        permissions.iter().any(|Permission { name, resource, .. }| {
            name == privilege && (*resource == table || includes_keyspace(resource, &keyspace.name))
        })
    };
    if !has("MODIFY", &keyspace.counters) {
        return Vec::new();
    }

    let role = CqlStore::quoted(role);
    let missing = ["SELECT", "MODIFY"].into_iter().filter(|privilege| !has(privilege, table));
    missing.map(|privilege| format!("GRANT {privilege} ON {table} TO {role};")).collect()
}

/// Reports sequences in service whose last writer did not use an attempt UUID.
fn foreign_writers(facts: &Facts) -> Option<Draft> {
    let rows = match &facts.rows {
        Ok(rows) => rows,
        Err(unreadable) => return Some(Draft::unreadable(unreadable)),
    };
    let written = rows.iter().filter(|listed| {
        let row = listed.row.as_ref().ok().filter(|row| !row.retired);
        row.is_some_and(|row| row.created.is_some() && !is_attempt(row.timestamp.node))
    });
    let names: Vec<_> = written.map(|listed| listed.name.as_str()).collect();
    let problem = format!(
        "{} {} last written by a program that does not follow cql/protocol.md (`node` is not a \
         UUIDv8)",
        join_sequences(&names),
        verb(&names, "was", "were")
    );
    let fix = Fix::manual("stop that program, or make it follow the protocol");
    (!names.is_empty()).then(|| Draft::new(problem, fix).sequences(&names))
}

/// Reports signs that another program can change the sequences: rows whose last writer did not
/// follow the protocol, and more than one role with write access.
pub(super) fn other_writers(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let mut found: Vec<_> = foreign_writers(facts).into_iter().collect();
    let Some(role) = &cluster.role else { return Ok(found) };

    let permissions = match &role.on_counters {
        Ok(permissions) => permissions,
        Err(unreadable) => {
            found.push(Draft::unreadable(unreadable));
            return Ok(found);
        }
    };

    let writers = permissions.iter().filter(|permission| permission.name == "MODIFY");
    let writers: BTreeSet<_> = writers.map(|permission| permission.role.as_str()).collect();
    // One writing role is expected: that of the clients.
    if writers.len() > 1 {
        let problem = format!("roles {} can modify the sequences", join_names(&writers));
        let how = format!(
            "for each role that no lamport-seq client uses: `REVOKE MODIFY ON {} FROM ROLE;`",
            cluster.keyspace.counters
        );
        found.push(Draft::new(problem, Fix::manual(how)));
    }
    Ok(found)
}

pub(super) fn password_in_clear(facts: &Facts) -> CheckResult {
    let (_, role) = role(facts)?;
    let problem = format!("the password of {} is sent unencrypted", role.name);
    let how = "enable TLS on the cluster's CQL port, and add `?tls=true&ca=FILE` to the store URL";
    Ok(Draft::new(problem, Fix::manual(how)).when(!role.is_encrypted))
}
