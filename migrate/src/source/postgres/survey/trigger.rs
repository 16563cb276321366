//! Whether a trigger may give a row another id than the column's default has made.

use sqlx::postgres::PgRow;

use crate::error::Error;
use crate::source::connection::get;
use crate::source::written::{Sql, Value, Written, leaves_id, value_of, words, written};
use crate::supply::ColumnPath;

/// Functions in C that come with PostgreSQL and set a time or a user, never a number.
const HARMLESS: [&str; 3] = ["moddatetime", "insert_username", "lo_manage"];
/// What a function may give back: the row as it is, or none.
const SAME_ROW: [&str; 7] = ["new", "old", "null", "coalesce", "(", ")", ","];

/// A trigger, as far as ids go.
pub(super) struct Trigger {
    pub(super) name: String,
    pub(super) table: [String; 2],
    /// Whether it sees new rows before they are written.
    is_first: bool,
    language: String,
    source: String,
    /// What its function writes.
    written: Vec<Written>,
}

impl Trigger {
    pub(super) fn new(row: &PgRow) -> Result<Self, Error> {
        let table = [get(row, 0)?, get(row, 1)?];
        let is_first = get(row, 3)?;
        let (language, source): (String, String) = (get(row, 4)?, get(row, 5)?);
        let mut written = match &*language {
            "internal" | "c" => Vec::new(),
            _ => written(&words(&source, Sql::Standard)),
        };
        if language.starts_with("called ") {
            // A program that calls it brings the others.
            written.retain(Written::is_made);
        }
        Ok(Self { name: get(row, 2)?, table, is_first, language, source, written })
    }

    /// Whether it may make the ids of `column`: in the row that it sees, or in whatever table its
    /// function writes to.
    pub(super) fn may_make(&self, path: &ColumnPath) -> bool {
        let [schema, table, column] = path;
        let sees = self.is_first && self.table == [schema.as_str(), table];
        sees && may_set(column, &self.language, &self.source)
            || self.value_of(path) == Some(Value::Made)
    }

    /// Whether it brings rows into the table of `column`, and leaves their ids to it.
    pub(super) fn fills(&self, [_, table, column]: &ColumnPath) -> bool {
        leaves_id(&self.written, table, &[column])
    }

    /// Where its statements take the ids of `column` from, if they name it.
    pub(super) fn value_of(&self, [_, table, column]: &ColumnPath) -> Option<Value> {
        value_of(&self.written, table, &[column])
    }
}

/// Whether the function may set `column` of the new row. One whose text can't be read may.
fn may_set(column: &str, language: &str, source: &str) -> bool {
    match language {
        "internal" => false,
        "plpgsql" => sets(&words(source, Sql::Standard), column),
        _ => !HARMLESS.contains(&source),
    }
}

fn sets(words: &[String], column: &str) -> bool {
    let word = |at: usize| words.get(at).map_or("", String::as_str);
    let is_id = |at: usize| word(at) == "new" && (word(at + 1) != "." || word(at + 2) == column);
    let rest = |at: usize| words[at..].iter().map(String::as_str).take_while(|word| *word != ";");
    (0..words.len()).any(|at| match word(at) {
        "new" => {
            let begins = at == 0 || [";", "then", "else", "begin", "loop"].contains(&word(at - 1));
            begins && is_id(at)
        }
        "into" if at > 0 && !["insert", "merge"].contains(&word(at - 1)) => {
            let mut target = at + 1;
            loop {
                if word(target) == "strict" {
                    target += 1;
                }
                if is_id(target) {
                    return true;
                }
                target += if word(target + 1) == "." { 3 } else { 1 };
                if word(target) != "," {
                    return false;
                }
                target += 1;
            }
        }
        // Another name for the row, or a loop over rows.
        "for" => is_id(at + 1),
        // A procedure may change what it is given.
        "call" => rest(at).any(|word| word == "new"),
        "return" => rest(at + 1).any(|word| !SAME_ROW.contains(&word)),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sets_id(body: &str) -> bool {
        may_set("id", "plpgsql", &format!("DECLARE r record; BEGIN {body} END"))
    }

    #[test]
    fn a_function_that_sets_the_id_is_told_from_one_that_reads_it() {
        for body in [
            "NEW.id := nextval('s') * 2; RETURN NEW;",
            "IF new.id IS NULL THEN new.\"id\" = 7; END IF; RETURN new;",
            "SELECT max(id) + 1 INTO NEW.id FROM t; RETURN NEW;",
            "SELECT 1, 2 INTO STRICT r.x, NEW.id; RETURN NEW;",
            "EXECUTE 'SELECT $1' USING NEW INTO NEW; RETURN NEW;",
            "r := NEW; r.id := 5; RETURN r;",
            "NEW := r; RETURN NEW;",
            "CALL number(NEW); RETURN NEW;",
            "FOR NEW.id IN SELECT nextval('s') LOOP RETURN NEW; END LOOP;",
            "/* new.x */ NEW.id := 1; -- 'return\n RETURN NEW;",
        ] {
            assert!(sets_id(body), "{body}");
        }
        for body in [
            "NEW.changed_at := now(); RETURN NEW;",
            "IF NEW.id = 5 THEN RAISE 'no'; END IF; RETURN NEW;",
            "INSERT INTO log (id, what) VALUES (NEW.id, 'new.id := 5;'); RETURN COALESCE(NEW, \
             OLD);",
            "SELECT count(*) INTO NEW.count FROM t WHERE t.id = NEW.id; RETURN NEW;",
            "-- NEW.id := 5;\n NEW.\"Id\" := 5; RETURN NULL;",
        ] {
            assert!(!sets_id(body), "{body}");
        }
        assert!(may_set("id", "c", "autoinc") && !may_set("id", "c", "moddatetime"));
        assert!(may_set("id", "plpython3u", "") && !may_set("id", "internal", "x"));
    }

    #[test]
    fn a_text_that_breaks_off_is_read_to_its_end() {
        for source in ["'", "\"", "--", "/*", "new", "into", "select into", "return", "ü'ö", "new."]
        {
            let _ = sets(&words(source, Sql::Standard), "id");
        }
    }
}
