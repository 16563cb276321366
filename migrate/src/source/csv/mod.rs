//! A CSV file of ID columns, for databases without a built-in driver.

mod parse;

use std::time::Duration;

use lamport_seq::__private::text;

use self::parse::Entry;
use super::file::SourceFile;
use super::{Batch, Catalog, Found, Gap, Identity, Limit, Reading, Survey};
use crate::error::Error;
use crate::supply::{Fence, Supply};

const FORMAT_HINT: &str = "expected the header table,column,type,max_id,counter, where type is \
     smallint, int or bigint, max_id is the largest stored ID and counter is the last issued ID; \
     at least one of the last two is required";

/// Enough for tens of thousands of columns.
const MAX_FILE_BYTES: u64 = 16 * 1024 * 1024;

/// A CSV source. Every query rereads the file, because a new export may have replaced it.
pub(super) struct Csv {
    file: SourceFile,
    timeout: Duration,
    /// The most recently parsed text and its entries.
    last: Option<(String, Vec<Entry>)>,
}

impl Csv {
    pub(super) fn open(file: &str, timeout: Duration) -> Result<Self, Error> {
        Ok(Self { file: SourceFile::find("csv", file)?, timeout, last: None })
    }

    fn entries(&mut self) -> Result<&[Entry], Error> {
        let path = self.file.path.display();
        let text = text::read(&self.file.path, MAX_FILE_BYTES, self.timeout).map_err(|error| {
            Error::refused(format!("cannot read the CSV source {path}")).with_source(error)
        })?;
        if self.last.as_ref().is_none_or(|(last, _)| *last != text) {
            let entries = parse::parse(&text).map_err(|problem| {
                Error::refused(format!("{path}: {problem}")).with_hint(FORMAT_HINT)
            })?;
            self.last = Some((text, entries));
        }
        Ok(self.last.as_ref().map_or(&[], |(_, entries)| entries))
    }
}

impl Catalog for Csv {
    async fn identity(&mut self) -> Result<Identity, Error> {
        Ok(self.file.identity.clone())
    }

    async fn survey(&mut self) -> Result<Survey, Error> {
        let found = self.entries()?.iter().map(|entry| {
            let column = [String::new(), entry.table.clone(), entry.column.clone()];
            Found::counted(Supply::of(column), entry.bounds)
        });
        Ok(Survey { found: found.collect(), ..Survey::default() })
    }

    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error> {
        let path = self.file.path.display().to_string();
        let entries = self.entries()?;
        let mut reading = Reading::default();
        for [_, table, column] in &supply.columns {
            let entry =
                entries.iter().find(|entry| entry.table == *table && entry.column == *column);
            let entry = entry
                .ok_or_else(|| Error::refused(format!("{path} has no row for {table}.{column}")))?;
            reading = reading.max(Reading::new(entry.counter, entry.max_id));
        }
        Ok(reading)
    }

    async fn statements(
        &mut self,
        _: &Supply,
        _: Fence,
        limit: Limit,
        _: &[Gap],
    ) -> Result<Vec<Batch>, Error> {
        let requirement = match limit {
            Limit::Fence(last) | Limit::Extend { boundary: last, .. } => {
                format!("issues no ID beyond {last}")
            }
            Limit::Close(_) => "issues no more IDs".to_owned(),
            // The operator set the limit manually, and removes it manually.
            Limit::Reopen { .. } => return Ok(Vec::new()),
        };

        Err(Error::refused(format!(
            "cannot fence a CSV source: ensure manually that the database {requirement}, then \
             describe how with `accepted = \"...\"` in the plan entry"
        )))
    }

    async fn run(&mut self, _: &Batch, _: Duration) -> Result<(), Error> {
        Ok(())
    }

    fn about_limits(&self) -> &'static str {
        "a CSV source must be fenced manually in its database"
    }

    fn locks(&self, _: &[String]) -> &'static str {
        "no lock is taken"
    }
}

/// Returns the parse error for a CSV source, if any.
#[cfg(fuzzing)]
pub(crate) fn problem_of_list(text: &str) -> Option<String> {
    parse::parse(text).err().map(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_parsed_again_only_when_it_changes() {
        let file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let write = |max_id: i64| {
            let text = format!("table,column,type,max_id\norders,id,int,{max_id}\n");
            std::fs::write(&file, text).unwrap();
        };
        write(7);
        let mut source = Csv::open(file.to_str().unwrap(), Duration::from_mins(1)).unwrap();
        let first = source.entries().unwrap().as_ptr();
        assert_eq!(source.entries().unwrap().as_ptr(), first);
        write(8);
        assert_eq!(source.entries().unwrap()[0].max_id, Some(8));
    }
}
