//! What `lseq doctor` says, and how it ends. What each check finds is tested beside the checks.

mod file;
mod healing;
mod live;
mod node;
mod nodes;
mod rights;
mod sick;
