//! Checks that each top-level module of `src/` imports only from lower layers.

use std::path::Path;
use std::{fs, io};

/// Layers from top to bottom. Modules in the same layer must not import each other.
const LAYERS: [&str; 15] = [
    "testing",
    "client",
    "sequence recovery settings",
    "catalog",
    "lease",
    "protocol",
    "handle",
    "evidence",
    "store",
    "recording",
    "history",
    "runtime",
    "error",
    "values server",
    "text",
];

/// The items that `store` re-exports from higher layers.
const REEXPORTED: [(&str, &str); 7] = [
    ("StoreHandle", "handle"),
    ("FoundWatermark", "evidence"),
    ("WatermarkFailure", "evidence"),
    ("WatermarkKind", "evidence"),
    ("WatermarkOptions", "evidence"),
    ("WatermarkOrigin", "evidence"),
    ("WatermarkReport", "evidence"),
];

fn layer(module: &str) -> usize {
    let found = LAYERS.iter().position(|names| names.split(' ').any(|name| name == module));
    found.unwrap_or_else(|| panic!("`{module}` is not a layer; import from the defining module"))
}

fn check(path: &Path, module: &str, upward: &mut Vec<String>) -> io::Result<()> {
    if path.is_dir() {
        return fs::read_dir(path)?.try_for_each(|entry| check(&entry?.path(), module, upward));
    }
    let text = fs::read_to_string(path)?;
    let is_code = |line: &&str| !line.trim_start().starts_with("//") && !line.contains("doc = ");
    let code = text.lines().filter(is_code).collect::<Vec<_>>().join("\n");
    // A re-export keeps a public path, and is no dependency unless the item is used.
    let code: Vec<_> = code.split(';').filter(|it| !it.trim().starts_with("pub use ")).collect();
    for (item, home) in REEXPORTED {
        if layer(home) < layer(module) && code.iter().any(|statement| statement.contains(item)) {
            upward.push(format!("{} uses `{item}` from `{home}`", path.display()));
        }
    }
    for import in code.iter().flat_map(|statement| statement.split("crate::").skip(1)) {
        let end = import.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(import.len());
        let from = &import[..end];
        // Exported macros live at the crate root, regardless of where they are defined.
        let is_macro = import[end..].starts_with('!');
        if !is_macro && from != module && layer(from) <= layer(module) {
            upward.push(format!("{} imports from `{from}`", path.display()));
        }
    }
    Ok(())
}

#[test]
fn modules_import_only_from_lower_layers() {
    let mut upward = Vec::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src")).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            check(&path, path.file_name().unwrap().to_str().unwrap(), &mut upward).unwrap();
        }
    }
    assert!(upward.is_empty(), "{}", upward.join("\n"));
}
