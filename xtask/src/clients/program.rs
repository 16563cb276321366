//! Client test programs, which embed the examples from the manual.

use anyhow::Context as _;

use super::language::Language;
use super::placeholders::Placeholders;
use crate::paths;

const PAGES: &str = concat!(
    include_str!("../../../docs/reference/serve.md"),
    include_str!("../../../docs/guides/recipes.md")
);
/// A line with this prefix is replaced by the example that contains the rest of the line.
const EXAMPLE: &str = "EXAMPLE ";

/// A program that allocates IDs through a client library and prints one per line.
///
/// Its first line is a comment of the form `PACKAGE...: description`.
pub(super) struct Program {
    pub(super) name: String,
    packages: Vec<String>,
    pub(super) description: String,
    text: String,
}

/// Returns a language's programs, sorted by name.
pub(super) fn all(language: &Language) -> anyhow::Result<Vec<Program>> {
    let mut programs = Vec::new();
    for (name, text) in files(language)? {
        let line = text.lines().next().unwrap_or_default();
        let line = line.trim_start_matches("<?php").trim_start_matches(['/', '#', ' ']);
        let (packages, description) = line
            .split_once(": ")
            .with_context(|| format!("{name}: line 1 must be `PACKAGE...: description`"))?;
        let packages = packages.split(' ').map(str::to_owned).collect();
        let description = description.to_owned();
        programs.push(Program { name, packages, description, text });
    }
    programs.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(programs)
}

/// Returns the name and source text of each of a language's programs.
fn files(language: &Language) -> anyhow::Result<Vec<(String, String)>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(paths::clients_source().join(language.name))? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == language.extension) {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            files.push((name, std::fs::read_to_string(path)?));
        }
    }
    Ok(files)
}

/// Returns the manual's code blocks. Each line of a shell block is a separate example.
fn examples() -> impl Iterator<Item = &'static str> {
    let blocks = PAGES.split("\n```").skip(1).step_by(2);
    blocks.filter_map(|block| block.split_once('\n')).flat_map(|(language, code)| match language {
        "sh" => code.lines().collect(),
        _ => vec![code],
    })
}

fn example(words: &str) -> Option<&'static str> {
    examples().find(|example| example.contains(words))
}

impl Program {
    /// Returns whether the program is an application that stores rows with a recipe.
    pub(super) fn is_recipe(&self) -> bool {
        self.name.ends_with("-recipe")
    }

    pub(super) fn needs_cassandra(&self) -> bool {
        self.text.contains(super::placeholders::CASSANDRA)
    }

    /// Writes the program to its language's directory, with examples and placeholders replaced.
    pub(super) fn write(&self, language: &Language, values: &Placeholders) -> anyhow::Result<()> {
        let name = &self.name;
        let lines = self.text.lines().map(|line| match line.strip_prefix(EXAMPLE) {
            Some(words) => {
                example(words).with_context(|| format!("{name}: no example contains {words}"))
            }
            None => Ok(line),
        });
        let text = lines.collect::<anyhow::Result<Vec<_>>>()?.join("\n") + "\n";
        // Java requires a separate file for each public class.
        let text = text.replace("\npublic class ", "\nclass ");
        std::fs::create_dir_all(language.dir())?;
        let file = language.dir().join(format!("{name}.{}", language.extension));
        Ok(std::fs::write(file, values.fill(&text))?)
    }

    /// Formats the program's packages with the versions found in `list`.
    pub(super) fn versions(&self, list: &str) -> String {
        let packages = self.packages.iter();
        packages
            .map(|name| format!("{name} {}", version(list, name)))
            .collect::<Vec<_>>()
            .join(", ")
    }
}

/// Finds the first version number after a package name, in any package manager's list format.
fn version<'a>(list: &'a str, package: &str) -> &'a str {
    let is_part = |c: char| c.is_alphanumeric() || ['.', '-', '_', '/'].contains(&c);
    let mut following = list.split(|c| !is_part(c)).skip_while(|word| *word != package).skip(1);
    let is_digit = |c: char| c.is_ascii_digit();
    let version = following.find_map(|word| {
        Some(word.strip_prefix('v').unwrap_or(word)).filter(|word| word.starts_with(is_digit))
    });
    let version = version.unwrap_or_default();
    let end = version.find(|c| !is_digit(c) && c != '.').unwrap_or(version.len());
    version[..end].trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use super::super::language::LANGUAGES;
    use super::*;

    #[test]
    fn every_example_in_the_manual_is_run() {
        let programs: Vec<String> = LANGUAGES
            .iter()
            .flat_map(|language| files(language).unwrap())
            .map(|(_, text)| text)
            .collect();
        let lines = programs.iter().flat_map(|text| text.lines());
        let run: Vec<&str> =
            lines.filter_map(|line| line.strip_prefix(EXAMPLE)).filter_map(example).collect();
        // The CLI tests cover examples that start a server or run inside PostgreSQL.
        let is_elsewhere =
            |code: &str| code.starts_with("lseq ") || code.contains("CREATE EXTENSION");
        for example in examples().filter(|code| !is_elsewhere(code)) {
            assert!(run.contains(&example), "no program runs this:\n{example}");
        }
    }

    #[test]
    fn versions_are_found_in_the_lists_of_all_package_managers() {
        assert_eq!(
            version("psycopg==3.3.10\npsycopg2-binary==2.9.13\n", "psycopg2-binary"),
            "2.9.13"
        );
        assert_eq!(version("{ \"pg\": \"8.23.1\" }", "pg"), "8.23.1");
        assert_eq!(
            version("require github.com/jackc/pgx/v5 v5.13.0", "github.com/jackc/pgx/v5"),
            "5.13.0"
        );
        assert_eq!(
            version("<artifactId>HikariCP</artifactId><version>7.1.0</version>", "HikariCP"),
            "7.1.0"
        );
        assert_eq!(version("php-redis 5.3.7+4.3.0-3 installed", "php-redis"), "5.3.7");
        assert_eq!(version("lettuce-core</a><v>7.9.0.RELEASE", "lettuce-core"), "7.9.0");
    }
}
