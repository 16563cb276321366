//! An id goes down the folders of `src/`, and each imports only from those below it.

use std::path::Path;
use std::{fs, io};

/// From the top down; those of one line know nothing of each other.
const FOLDERS: [&str; 11] = [
    "testing",
    "sequence catalog",
    "lease",
    "protocol",
    "store",
    "recording",
    "history",
    "runtime",
    "error",
    "values",
    "text",
];

fn floor(folder: &str) -> usize {
    let found = FOLDERS.iter().position(|names| names.split(' ').any(|name| name == folder));
    found.unwrap_or_else(|| panic!("`{folder}` is no folder of src/: import from where it is"))
}

fn check(path: &Path, folder: &str, upward: &mut Vec<String>) -> io::Result<()> {
    if path.is_dir() {
        return fs::read_dir(path)?.try_for_each(|entry| check(&entry?.path(), folder, upward));
    }
    let text = fs::read_to_string(path)?;
    let is_code = |line: &&str| !line.trim_start().starts_with("//") && !line.contains("doc = ");
    let code = text.lines().filter(is_code);
    for import in code.flat_map(|line| line.split("crate::").skip(1)) {
        let end = import.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(import.len());
        let from = &import[..end];
        // A macro is exported by the crate, wherever it is written.
        let is_macro = import[end..].starts_with('!');
        if !is_macro && from != folder && floor(from) <= floor(folder) {
            upward.push(format!("{} imports from `{from}`", path.display()));
        }
    }
    Ok(())
}

#[test]
fn no_import_points_up() {
    let mut upward = Vec::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src")).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            check(&path, path.file_name().unwrap().to_str().unwrap(), &mut upward).unwrap();
        }
    }
    assert!(upward.is_empty(), "{}", upward.join("\n"));
}
