//! Checks the manual's links, index and tutorial.

use std::fs;
use std::path::PathBuf;

const MANUAL: [&str; 3] = ["docs", "docs/guides", "docs/reference"];

fn pages(dir: &str) -> impl Iterator<Item = PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "md"))
}

/// Returns the anchor that GitHub generates for a heading.
fn anchor(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    text.replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
}

#[test]
fn relative_links_resolve() {
    let mut broken = Vec::new();
    for page in [".", "cql", "examples", "src/store/watermark", "verification"]
        .into_iter()
        .chain(MANUAL)
        .flat_map(pages)
    {
        let text = fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let content = fs::read_to_string(&target).unwrap_or_default();
            let mut anchors = content.lines().filter(|line| line.starts_with('#')).map(anchor);
            if !target.exists() || !(fragment.is_empty() || anchors.any(|it| it == fragment)) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links: {broken:#?}");
}

#[test]
fn index_lists_every_page() {
    for page in MANUAL.into_iter().flat_map(pages) {
        let name = page.file_name().unwrap().to_str().unwrap();
        assert!(include_str!("../docs/README.md").contains(name), "{name} is not in the index");
    }
}

#[test]
fn index_lists_every_example() {
    let index = include_str!("../examples/README.md");
    let paths = fs::read_dir("examples").unwrap().map(|entry| entry.unwrap().path());
    for example in paths.filter(|path| path.extension().is_some_and(|it| it == "rs")) {
        let name = example.file_name().unwrap().to_str().unwrap();
        assert!(index.contains(&format!("]({name})")), "{name} is not in the index");
    }
}

#[test]
fn tutorial_shows_the_tested_example() {
    let (_, program) = include_str!("../examples/tutorial.rs").split_once("\nuse ").unwrap();
    assert!(include_str!("../docs/guides/tutorial.md").contains(program));
}

/// The repository is not published, so the API documentation names pages by their paths.
#[test]
fn api_documentation_does_not_link_to_the_repository() {
    let crates = ["src", "bench/src", "doctor/src", "migrate/src", "serve/src"];
    let mut pending = Vec::from(crates.map(PathBuf::from));
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let code = fs::read_to_string(&path).unwrap();
            assert!(!code.contains(env!("CARGO_PKG_REPOSITORY")), "{}", path.display());
        }
    }
}
