//! Reads the code blocks of the guides.

const MOVE: &str = include_str!("../../../../../docs/guides/moving-to-cassandra.md");
const RECOVERY: &str = include_str!("../../../../../docs/guides/recovery.md");

/// Returns the code blocks below a heading of the guide to the move. It must have exactly `N`, so
/// that no new block goes untested.
pub(super) fn step<const N: usize>(heading: &str) -> [&'static str; N] {
    let found = blocks(MOVE, heading);
    found.try_into().unwrap_or_else(|found| panic!("`{heading}` has other blocks: {found:#?}"))
}

/// Returns the commands that recover a restored store from the application's rows.
pub(super) fn recovery_commands() -> Vec<&'static str> {
    let lines = blocks(RECOVERY, "After a crash or a restore").into_iter().flat_map(str::lines);
    lines.map(str::trim).filter(|line| line.starts_with("lseq ")).collect()
}

fn blocks(page: &'static str, heading: &str) -> Vec<&'static str> {
    let start = format!("## {heading}\n");
    let (_, rest) = page.split_once(&start).unwrap_or_else(|| panic!("no heading `{heading}`"));
    let section = rest.split("\n##").next().unwrap();

    // Every second piece is a block, and its first line names the language.
    let fenced = section.split("```").skip(1).step_by(2);
    fenced.map(|block| block.split_once('\n').unwrap().1.trim()).collect()
}
