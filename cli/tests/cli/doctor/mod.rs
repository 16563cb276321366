//! End-to-end tests of `lseq doctor`. The doctor crate has unit tests for each check.

mod advice;
mod cassandra_6;
mod columns;
mod creation_records;
mod defaults;
mod directory;
mod exhaustion;
mod file;
mod fixes;
mod live;
mod misconfigured;
mod node;
mod nodes;
mod per_key;
mod privileges;
mod protection;
mod rollbacks;
mod spellings;
mod tombstones;
