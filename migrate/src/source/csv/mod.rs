//! A list of columns in a CSV file, for databases that no client here speaks to.

mod parse;

use std::time::Duration;

use lamport_seq::text;

use self::parse::Line;
use super::file::SourceFile;
use super::{Catalog, Found, Identity, Limit, Reading, Survey};
use crate::error::Error;
use crate::supply::{Fence, Supply};

const COLUMNS: &str = "one line names the columns table,column,type,max_id,counter, and those below it hold them: type is \
    smallint, int or bigint, max_id the largest id in the column and counter the last one that the database has given; either \
    may be empty, not both";

/// Room for tens of thousands of columns.
const LARGEST: u64 = 16 * 1024 * 1024;

/// The file is read again for every reading: somebody may write a new one.
pub(super) struct Csv {
    file: SourceFile,
    timeout: Duration,
    /// Its text when it was last read, and the lines in it.
    last: Option<(String, Vec<Line>)>,
}

impl Csv {
    pub(super) fn open(file: &str, timeout: Duration) -> Result<Self, Error> {
        Ok(Self { file: SourceFile::find("csv", file)?, timeout, last: None })
    }

    fn lines(&mut self) -> Result<&[Line], Error> {
        let path = self.file.path.display();
        let text = text::read(&self.file.path, LARGEST, self.timeout).map_err(|error| {
            Error::refused(format!("can't read the list {path}")).with_source(error)
        })?;
        if self.last.as_ref().is_none_or(|(last, _)| *last != text) {
            let lines = parse::parse(&text).map_err(|problem| {
                Error::refused(format!("{path}: {problem}")).with_hint(COLUMNS)
            })?;
            self.last = Some((text, lines));
        }
        Ok(self.last.as_ref().map_or(&[], |(_, lines)| lines))
    }
}

impl Catalog for Csv {
    async fn identity(&mut self) -> Result<Identity, Error> {
        Ok(self.file.identity.clone())
    }

    async fn survey(&mut self) -> Result<Survey, Error> {
        let found = self.lines()?.iter().map(|line| Found {
            bounds: line.bounds,
            supply: Supply::of([String::new(), line.table.clone(), line.column.clone()]),
            increment_by: 1,
            fence: Fence::Counter,
            is_explicit: false,
            remarks: Vec::new(),
        });
        Ok(Survey { found: found.collect(), ..Survey::default() })
    }

    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error> {
        let path = self.file.path.display().to_string();
        let lines = self.lines()?;
        let mut reading = Reading::default();
        for [_, table, column] in &supply.columns {
            let line = lines.iter().find(|line| line.table == *table && line.column == *column);
            let line = line.ok_or_else(|| {
                Error::refused(format!("{path} has no line for {table}.{column}"))
            })?;
            reading = reading.max(Reading { counter: line.counter, stored: line.max_id });
        }
        Ok(reading)
    }

    async fn statements(
        &mut self,
        _: &Supply,
        _: Fence,
        limit: Limit,
    ) -> Result<Vec<String>, Error> {
        let what = match limit {
            Limit::Fence(last) => format!("that it gives no id beyond {last}"),
            Limit::Close(_) => "that it gives no id any more".to_owned(),
            // Whoever has limited it lets it go on.
            Limit::Reopen { .. } => return Ok(Vec::new()),
        };
        Err(Error::refused(format!(
            "a list of columns can't be limited: see to it in the database itself {what}, and write `accepted = \"...\"` with what was \
             done into the plan"
        )))
    }

    async fn run(&mut self, _: &[String], _: Duration) -> Result<(), Error> {
        Ok(())
    }

    fn about_limits(&self) -> &'static str {
        "see to the limits in the database itself"
    }
}

/// What is wrong with a list, if anything is.
#[cfg(fuzzing)]
pub(crate) fn problem_of_list(text: &str) -> Option<String> {
    parse::parse(text).err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_parsed_again_only_when_somebody_has_written_a_new_one() {
        let file = std::env::temp_dir().join(format!("lseq-list-{}.csv", std::process::id()));
        let write = |max_id: i64| {
            let text = format!("table,column,type,max_id\norders,id,int,{max_id}\n");
            std::fs::write(&file, text).unwrap();
        };
        write(7);
        let mut list = Csv::open(file.to_str().unwrap(), Duration::from_mins(1)).unwrap();
        let first = list.lines().unwrap().as_ptr();
        assert_eq!(list.lines().unwrap().as_ptr(), first);
        write(8);
        assert_eq!(list.lines().unwrap()[0].max_id, Some(8));
        std::fs::remove_file(&file).unwrap();
    }
}
