//! Reads the commands of the manual's page on containers.

use anyhow::Context as _;

use crate::paths;

pub(super) const PATH: &str = "docs/guides/containers.md";

/// A part of the page that has commands.
#[derive(Debug)]
pub(super) struct Section {
    pub(super) heading: String,
    pub(super) commands: Vec<String>,
}

pub(super) fn read() -> anyhow::Result<Vec<Section>> {
    let text = std::fs::read_to_string(paths::workspace().join(PATH));
    Ok(parse(&text.with_context(|| format!("cannot read {PATH}"))?))
}

fn parse(text: &str) -> Vec<Section> {
    let text = text.replace("\\\n", "");
    let sections = text.split("\n## ").map(|section| {
        let blocks = section.split("```").skip(1).step_by(2);
        // The first line of a block names its language.
        let commands = blocks.flat_map(|block| block.lines().skip(1));
        Section {
            heading: section.lines().next().unwrap_or_default().to_owned(),
            commands: commands.filter(|line| !line.is_empty()).map(str::to_owned).collect(),
        }
    });
    sections.filter(|section| !section.commands.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_come_from_every_block_of_a_section() {
        let text = "# Title\n\n## A\n```sh\none \\\n two\n\n```\ntext\n```sh\nthree\n```\n\n## B\n";
        let [section] = &parse(text)[..] else { panic!("{:?}", parse(text)) };
        assert_eq!(section.heading, "A");
        assert_eq!(section.commands, ["one  two", "three"]);
    }
}
