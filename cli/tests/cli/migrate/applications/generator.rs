//! Generates an application from a seed: ID spaces, the tables that they feed, and stored code.

use fastrand::Rng;

use super::application::{
    Allocation, Application, Audit, BLOCK, Event, INT_MAX, Insert, LARGE_POOL, Layout,
    PARTITION_END, Space, Table, Trigger,
};
use crate::migrate::engine::Engine::{self, MariaDb, MySql, Postgres, Sqlite};

/// A second PostgreSQL schema, for `--schema`.
pub(super) const OTHER_SCHEMA: &str = "sales";
/// The columns after `id`. Rows are the source's unless they say otherwise.
const COLUMNS: &str = "side int NOT NULL DEFAULT 1, version int NOT NULL DEFAULT 0";

pub(super) fn generate(engine: Engine, rng: &mut Rng) -> Application {
    let layout = match rng.u8(..6) {
        // A SQLite counter has no increment.
        0 if engine != Sqlite => Layout::Interleaved,
        0 | 1 => Layout::Ranges,
        _ => Layout::Unsharded,
    };
    let application = Application {
        engine,
        layout,
        shards: if layout == Layout::Unsharded { 1 } else { [2, 2, 3][rng.usize(..3)] },
        near_limit: None,
        schema: vec![],
        triggers: vec![],
        spaces: vec![],
        tables: vec![],
    };
    let mut generator = Generator { engine, application, rng };
    if engine == Postgres {
        generator.define(format!("CREATE SCHEMA {OTHER_SCHEMA}"));
    }
    for _ in 0..generator.rng.usize(1..=3) {
        generator.add_space();
    }
    for table in 0..generator.application.tables.len() {
        generator.add_stored_code(table);
    }
    if layout == Layout::Unsharded && generator.one_in(4) {
        generator.add_lookup_table();
    }
    if engine.has_sequences() && generator.one_in(4) {
        generator.add_job_table();
    }
    generator.application
}

/// How a table's ID column is constrained.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    PrimaryKey,
    Partitioned,
    /// Partitioned by ranges of IDs, with no partition for the largest.
    Bounded,
    Composite,
    Unique,
    Unconstrained,
}

struct Generator<'r> {
    engine: Engine,
    application: Application,
    rng: &'r mut Rng,
}

impl Generator<'_> {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.rng.usize(..choices.len())]
    }

    fn one_in(&mut self, count: u8) -> bool {
        self.rng.u8(..count) == 0
    }

    fn define(&mut self, statement: String) {
        self.application.schema.push(statement);
    }

    /// Returns the name that the next table will get.
    fn next_name(&self) -> String {
        format!("t{}", self.application.tables.len())
    }

    fn path(&self, table: usize) -> String {
        self.application.tables[table].path()
    }

    fn space(&mut self, space: Space) -> usize {
        self.application.spaces.push(space);
        self.application.spaces.len() - 1
    }

    /// Creates a table whose `id` column has the type and default `id`, and returns its index.
    fn table(&mut self, space: usize, id: &str, shape: Shape) -> usize {
        let schema = (self.engine == Postgres && self.one_in(4)).then_some(OTHER_SCHEMA);
        let mut table = Table {
            schema,
            name: self.next_name(),
            space,
            insert: Insert::Never,
            audit: None,
            has_hidden_origin: false,
            has_indirect_default: false,
            is_bounded: shape == Shape::Bounded,
            is_ignored: false,
            undelete: None,
        };
        let path = table.path();
        table.insert = Insert::Statement(format!("INSERT INTO {path} (side) VALUES (1)"));
        // MySQL requires an index that starts with the `AUTO_INCREMENT` column.
        let index = if id.contains("AUTO_INCREMENT") { ", KEY (id)" } else { "" };
        let key = match shape {
            Shape::PrimaryKey | Shape::Partitioned | Shape::Bounded => {
                ", PRIMARY KEY (id)".to_owned()
            }
            Shape::Composite => {
                format!(", tenant int NOT NULL DEFAULT 1, PRIMARY KEY (tenant, id){index}")
            }
            Shape::Unique => ", UNIQUE (id)".to_owned(),
            Shape::Unconstrained => index.to_owned(),
        };
        let create = format!("CREATE TABLE {path} (id {id}, {COLUMNS}{key})");
        match (shape, self.engine) {
            (Shape::Partitioned, Postgres) => self.define(format!(
                "{create} PARTITION BY RANGE (id);
                 CREATE TABLE {path}_old PARTITION OF {path} FOR VALUES FROM (MINVALUE) TO (10);
                 CREATE TABLE {path}_new PARTITION OF {path} DEFAULT"
            )),
            (Shape::Partitioned, MySql | MariaDb) => {
                self.define(format!("{create} PARTITION BY HASH (id) PARTITIONS 2"));
            }
            (Shape::Bounded, Postgres) => self.define(format!(
                "{create} PARTITION BY RANGE (id);
                 CREATE TABLE {path}_old PARTITION OF {path}
                 FOR VALUES FROM (MINVALUE) TO ({PARTITION_END})"
            )),
            (Shape::Bounded, _) => self.define(format!(
                "{create} PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN ({PARTITION_END}))"
            )),
            _ => self.define(create),
        }
        self.application.tables.push(table);
        self.application.tables.len() - 1
    }

    /// Creates a table into which the client inserts explicit IDs.
    fn explicit_table(&mut self, space: usize, shape: Shape) {
        let table = self.table(space, "bigint", shape);
        self.application.tables[table].insert = Insert::Explicit;
        self.application.tables[table].has_hidden_origin = true;
    }

    fn shape(&mut self) -> Shape {
        let others = [Shape::Partitioned, Shape::Composite, Shape::Unique, Shape::Unconstrained];
        if self.rng.bool() { Shape::PrimaryKey } else { self.pick(&others) }
    }

    /// Returns `shape`, or sometimes [`Shape::Bounded`], for a table whose IDs start low.
    fn or_bounded(&mut self, shape: Shape) -> Shape {
        let is_possible = self.engine != Sqlite && self.application.layout != Layout::Ranges;
        if is_possible && self.one_in(4) { Shape::Bounded } else { shape }
    }

    /// Adds a row trigger. `when` is its timing and event, and `body` its statements.
    fn trigger(&mut self, table: usize, when: &str, body: &str) -> &mut Trigger {
        let (path, name) = (self.path(table), format!("g{}", self.application.triggers.len()));
        let head = format!("CREATE TRIGGER {name} {when} ON {path} FOR EACH ROW");
        let (create, drop) = if self.engine == Postgres {
            let create = format!(
                "CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS
                 $$ BEGIN {body} RETURN NEW; END $$; {head} EXECUTE FUNCTION {name}()"
            );
            (create, format!("DROP FUNCTION IF EXISTS {name} CASCADE"))
        } else {
            (format!("{head} BEGIN {body} END"), format!("DROP TRIGGER IF EXISTS {name}"))
        };
        self.application.triggers.push(Trigger { create, drop, is_new: false });
        self.application.triggers.last_mut().unwrap()
    }

    /// Adds a trigger that gives the ID `value` to rows that have none.
    fn fill_by_trigger(&mut self, table: usize, value: &str) {
        let body = match (self.engine, self.rng.bool()) {
            (Postgres, true) => format!("IF NEW.id IS NULL THEN NEW.id := {value}; END IF;"),
            (Postgres, false) => format!("NEW.id := coalesce(NEW.id, {value});"),
            (_, true) => format!("IF NEW.id IS NULL THEN SET NEW.id = {value}; END IF;"),
            (_, false) => format!("SET NEW.id = coalesce(NEW.id, {value});"),
        };
        self.trigger(table, "BEFORE INSERT", &body);
        let insert = format!("INSERT INTO {} (id) VALUES (NULL)", self.path(table));
        self.application.tables[table].insert = Insert::Statement(insert);
    }

    fn add_space(&mut self) {
        let Application { layout, near_limit, .. } = self.application;
        let is_unsharded = layout == Layout::Unsharded;
        // The headroom for a large pool would dwarf the IDs that are left near a limit.
        let may_add_limit = near_limit.is_none() && self.application.largest_pool() < LARGE_POOL;
        match self.rng.u8(..19) {
            0 => {
                let space = self.space(Space::Natural);
                self.explicit_table(space, Shape::PrimaryKey);
            }
            1 | 2 if is_unsharded => self.add_independent_generator(),
            3..=5 if self.engine.has_sequences() => self.add_shared_sequence(),
            6..=8 if self.engine.has_sequences() => self.add_client_allocation(),
            9 if self.engine.has_sequences() && self.rng.bool() => self.add_scaled_default(),
            10 if self.engine != Postgres => self.add_ticket_table(),
            11 | 12 | 16 | 17 if layout != Layout::Interleaved => self.add_counter_table(),
            13 => self.add_clock(),
            14 | 15 if is_unsharded && may_add_limit && self.engine != Sqlite => {
                self.add_table_near_limit();
            }
            _ => {
                let table = self.add_counted_table();
                // Another table may borrow the sequence of a `serial` column.
                if self.engine == Postgres && self.one_in(3) {
                    self.add_table_on_sequence(self.application.tables[table].space);
                }
            }
        }
    }

    /// Adds a table with a counter of its own, and returns its index.
    fn add_counted_table(&mut self) -> usize {
        let engine = self.engine;
        let id = match engine {
            Postgres => {
                self.pick(&["serial", "bigserial", "bigint GENERATED BY DEFAULT AS IDENTITY"])
            }
            MySql | MariaDb => self.pick(&["int AUTO_INCREMENT", "bigint AUTO_INCREMENT"]),
            Sqlite if self.application.layout == Layout::Unsharded && self.one_in(3) => {
                let space = self.space(Space::Rowid);
                return self.table(space, "INTEGER PRIMARY KEY", Shape::Unconstrained);
            }
            Sqlite => "INTEGER PRIMARY KEY AUTOINCREMENT",
        };
        let shape = if engine == Sqlite { Shape::Unconstrained } else { self.shape() };
        let shape = self.or_bounded(shape);
        self.table_with_counter(id, shape)
    }

    /// Creates a table whose `id` column comes with a counter, and returns its index.
    fn table_with_counter(&mut self, id: &str, shape: Shape) -> usize {
        // A sequence is named after its table, so the space is added afterward.
        let table = self.table(self.application.spaces.len(), id, shape);
        let name = format!("{}_id_seq", self.path(table));
        self.space(match self.engine {
            Postgres => Space::Sequence { name, allocation: Allocation::Single, is_cached: false },
            _ => Space::AutoIncrement,
        });
        table
    }

    /// Adds a table whose `int` key has few IDs left, perhaps fewer than the headroom.
    fn add_table_near_limit(&mut self) {
        let id = match self.engine {
            Postgres => self.pick(&["serial", "int GENERATED BY DEFAULT AS IDENTITY"]),
            _ => "int AUTO_INCREMENT",
        };
        let shape = self.shape();
        let (table, left) = (self.table_with_counter(id, shape), self.pick(&[55, 120, 400]));
        self.application.near_limit = Some((self.application.tables[table].space, INT_MAX - left));
    }

    /// Creates a standalone sequence, whose name may suggest the right table, a wrong one or none.
    fn sequence(&mut self, allocation: Allocation) -> usize {
        let (space, next) = (self.application.spaces.len(), self.application.tables.len());
        let name = match self.rng.u8(..4) {
            0 => format!("t{next}_seq"),
            1 => format!("t{}_seq", next + 1),
            _ => format!("ids{space}"),
        };
        let is_taken =
            |other: &Space| matches!(other, Space::Sequence { name: taken, .. } if *taken == name);
        let name =
            if self.application.spaces.iter().any(is_taken) { format!("ids{space}") } else { name };
        let (start, increment) = (self.pick(&[BLOCK, 500]), allocation.increment());
        let cache = match self.engine {
            // Fencing discards the cache, which would use up the small headroom of computed IDs.
            MariaDb if self.rng.bool() && !allocation.is_computed() => "CACHE 3",
            MariaDb => "NOCACHE",
            _ => "",
        };
        self.define(format!(
            "CREATE SEQUENCE {name} START WITH {start} INCREMENT BY {increment} {cache}"
        ));
        self.space(Space::Sequence { name, allocation, is_cached: cache == "CACHE 3" })
    }

    fn add_shared_sequence(&mut self) {
        let space = self.sequence(Allocation::Single);
        for _ in 0..self.rng.usize(1..=3) {
            self.add_table_on_sequence(space);
        }
    }

    /// Adds a table that takes its IDs from the sequence of `space`, in any way.
    fn add_table_on_sequence(&mut self, space: usize) {
        let next = self.engine.nextval(self.application.spaces[space].counter().unwrap());
        let (name, shape) = (self.next_name(), self.shape());
        match (self.rng.u8(..8), self.engine) {
            (0, _) => {
                let shape = self.or_bounded(shape);
                self.table(space, &format!("bigint DEFAULT {next}"), shape);
            }
            (1, Postgres) => {
                self.define(format!("CREATE DOMAIN {name}_id AS bigint DEFAULT {next}"));
                self.table(space, &format!("{name}_id"), shape);
            }
            (2, Postgres) => {
                self.define(format!(
                    "CREATE FUNCTION next_{name}() RETURNS bigint LANGUAGE sql AS
                     $$ SELECT {next} $$"
                ));
                let table = self.table(space, &format!("bigint DEFAULT next_{name}()"), shape);
                self.application.tables[table].has_indirect_default = true;
            }
            (3, _) => {
                let table = self.table(space, "bigint", shape);
                let insert = format!("INSERT INTO {} (id) VALUES ({next})", self.path(table));
                let body = self.static_or_dynamic(table, &insert);
                self.procedure(&format!("add_{name}"), &body);
                self.application.tables[table].insert =
                    Insert::Statement(format!("CALL add_{name}()"));
            }
            // A row is routed to its partition before a trigger can give it an ID.
            (1 | 4 | 5, _) if shape != Shape::Partitioned => {
                let table = self.table(space, "bigint", shape);
                self.fill_by_trigger(table, &next);
            }
            _ => self.explicit_table(space, shape),
        }
    }

    /// Adds tables whose IDs an ORM takes from a sequence.
    fn add_client_allocation(&mut self) {
        let all = [Allocation::Single, Allocation::HiLo, Allocation::Pooled, Allocation::PooledLo];
        // A pool takes every ID within the increment, which leaves none for another shard.
        let is_interleaved = self.application.layout == Layout::Interleaved;
        let allocation = self.pick(if is_interleaved { &all[..2] } else { &all });
        let space = self.sequence(allocation);
        let tables = if allocation == Allocation::HiLo { 1 } else { self.rng.usize(1..=3) };
        for _ in 0..tables {
            self.explicit_table(space, Shape::PrimaryKey);
        }
    }

    fn add_job_table(&mut self) {
        let space = self.sequence(Allocation::Single);
        self.explicit_table(space, Shape::PrimaryKey);
        self.application.tables.last_mut().unwrap().is_ignored = true;
    }

    /// Adds a table with seed rows, and the counter that an ORM has created for it.
    fn add_lookup_table(&mut self) {
        let (name, allocation) = ("lookup_ids".to_owned(), Allocation::Single);
        let space = if self.engine.has_sequences() {
            self.define(format!("CREATE SEQUENCE {name} CACHE 1"));
            self.space(Space::Sequence { name, allocation, is_cached: false })
        } else {
            self.define(format!("CREATE TABLE {name} (next_val bigint)"));
            self.define(format!("INSERT INTO {name} VALUES (1)"));
            self.space(Space::CounterTable {
                table: name,
                row: "true".to_owned(),
                allocation,
                pool: 1,
            })
        };
        let table = self.table(space, "bigint", Shape::PrimaryKey);
        self.application.tables[table].insert = Insert::Seeded;
        self.define(format!("INSERT INTO {} (id) VALUES (1), (2), (30)", self.path(table)));
    }

    fn add_scaled_default(&mut self) {
        let space = self.sequence(Allocation::Scaled);
        let Space::Sequence { name, .. } = &self.application.spaces[space] else { unreachable!() };
        let id = format!("bigint DEFAULT ({} * {BLOCK})", self.engine.nextval(name));
        self.table(space, &id, Shape::PrimaryKey);
    }

    /// Adds tables whose IDs the client takes from the counter of another table.
    fn add_ticket_table(&mut self) {
        let table = format!("{}_tickets", self.next_name());
        let id = match self.engine {
            Sqlite => "INTEGER PRIMARY KEY AUTOINCREMENT",
            _ => "bigint AUTO_INCREMENT PRIMARY KEY",
        };
        self.define(format!("CREATE TABLE {table} (id {id}, stub int UNIQUE)"));
        let space = self.space(Space::Tickets { table });
        for _ in 0..self.rng.usize(1..=2) {
            self.explicit_table(space, Shape::PrimaryKey);
        }
    }

    /// Adds a counter table, each of whose rows is an ID space, and the tables that an ORM fills.
    fn add_counter_table(&mut self) {
        let table = format!("hibernate_sequence{}", self.application.spaces.len());
        let rows = self.pick(&[1, 2, 2, 3]);
        let key = if rows > 1 { "sequence_name varchar(50) PRIMARY KEY, " } else { "" };
        self.define(format!("CREATE TABLE {table} ({key}next_val bigint)"));
        for index in 0..rows {
            let (allocation, pool) = self.pool();
            let first = pool + self.pick(&[BLOCK, 90_000]);
            let (values, row) = match rows {
                1 => (first.to_string(), "true".to_owned()),
                _ => (format!("'r{index}', {first}"), format!("sequence_name = 'r{index}'")),
            };
            self.define(format!("INSERT INTO {table} VALUES ({values})"));
            let table = table.clone();
            let space = self.space(Space::CounterTable { table, row, allocation, pool });
            for _ in 0..self.rng.usize(1..=3 / rows) {
                let shape = self.or_bounded(Shape::PrimaryKey);
                self.explicit_table(space, shape);
            }
        }
    }

    /// Returns how a client uses a row of a counter table, and how many IDs it takes at once.
    fn pool(&mut self) -> (Allocation, i64) {
        let pooled = self.pick(&[Allocation::Pooled, Allocation::Pooled, Allocation::PooledLo]);
        match self.rng.u8(..3) {
            0 => (Allocation::Single, 1),
            1 if self.application.near_limit.is_none() => (pooled, LARGE_POOL),
            _ => (pooled, BLOCK),
        }
    }

    /// Adds tables whose IDs the client takes from a clock.
    fn add_clock(&mut self) {
        let space = self.space(Space::Clock);
        for _ in 0..self.rng.usize(1..=2) {
            self.explicit_table(space, Shape::PrimaryKey);
        }
    }

    /// Adds a table whose IDs come from its largest ID or from a counter table of its own.
    fn add_independent_generator(&mut self) {
        let (name, space) = (self.next_name(), self.application.spaces.len());
        self.explicit_table(space, Shape::PrimaryKey);
        let table = self.application.tables.len() - 1;
        let counter = self.rng.bool().then(|| format!("{name}_counter"));
        let query = if let Some(counter) = &counter {
            self.define(format!("CREATE TABLE {counter} (next_val bigint)"));
            self.define(format!("INSERT INTO {counter} VALUES (0)"));
            format!("UPDATE {counter} SET next_val = next_val + 1; SELECT next_val FROM {counter}")
        } else {
            let query = format!("SELECT coalesce(max(id), 0) + 1 FROM {}", self.path(table));
            if self.engine != Sqlite && self.rng.bool() {
                self.fill_by_trigger(table, &format!("({query})"));
            }
            query
        };
        self.space(Space::Independent { query, counter });
    }

    fn procedure(&mut self, name: &str, body: &str) {
        self.define(match self.engine {
            Postgres => {
                format!("CREATE PROCEDURE {name}() LANGUAGE plpgsql AS $$ BEGIN {body} END $$")
            }
            _ => format!("CREATE PROCEDURE {name}() BEGIN {body} END"),
        });
    }

    /// Returns code that runs an `insert` into `table`, directly or from a string that it builds.
    fn static_or_dynamic(&mut self, table: usize, insert: &str) -> String {
        if self.rng.bool() {
            return format!("{insert};");
        }
        self.application.tables[table].has_hidden_origin = true;
        self.dynamic(insert)
    }

    fn dynamic(&self, statement: &str) -> String {
        let (verb, rest) = statement.split_once(' ').unwrap();
        let text = format!("concat('{verb} ', '{}')", rest.replace('\'', "''"));
        match self.engine {
            Postgres => format!("EXECUTE {text};"),
            _ => format!("SET @text = {text}; PREPARE run FROM @text; EXECUTE run;"),
        }
    }

    /// Surrounds a table with the code that applications accumulate.
    fn add_stored_code(&mut self, table: usize) {
        if self.one_in(4) {
            self.add_audit_log(table);
        }
        if self.one_in(6) {
            self.add_undelete(table);
        }
        if self.one_in(3) {
            self.add_ordinary_trigger(table);
        }
        if self.engine != Sqlite && self.one_in(8) {
            let body = self.dynamic(&format!("SELECT count(*) FROM {}", self.path(table)));
            self.procedure(&format!("report{table}"), &body);
        }
    }

    /// Adds a log that is numbered by its own counter, its own sequence or that of `table`.
    fn add_audit_log(&mut self, table: usize) {
        let shared = self.application.tables[table].space;
        let can_share = matches!(
            self.application.spaces[shared],
            Space::Sequence { allocation: Allocation::Single, .. }
        );
        let (log, values) = if self.engine.has_sequences() && self.rng.bool() {
            let space = if can_share && self.rng.bool() {
                shared
            } else {
                self.sequence(Allocation::Single)
            };
            let next = self.engine.nextval(self.application.spaces[space].counter().unwrap());
            (self.table(space, "bigint", Shape::PrimaryKey), format!("(id) VALUES ({next})"))
        } else {
            (self.add_counted_table(), "(side) VALUES (1)".to_owned())
        };
        let insert = format!("INSERT INTO {} {values}", self.path(log));
        // Only PostgreSQL allows dynamic SQL in a trigger.
        let body = match self.engine {
            Postgres => self.static_or_dynamic(log, &insert),
            _ => format!("{insert};"),
        };
        let (event, when) =
            self.pick(&[(Event::Insert, "AFTER INSERT"), (Event::Update, "AFTER UPDATE")]);
        // MariaDB does not let a trigger use a sequence that its statement is using.
        let is_in_use = self.engine == MariaDb
            && self.application.tables[log].space == shared
            && self.application.tables[table].insert != Insert::Explicit;
        let (event, when) = if is_in_use { (Event::Update, "AFTER UPDATE") } else { (event, when) };
        self.trigger(table, when, &body);
        self.application.tables[log].insert = Insert::Never;
        self.application.tables[table].audit = Some(Audit { event, log });
    }

    /// Adds code that writes to the ID column, but only IDs that the table has had before.
    fn add_undelete(&mut self, table: usize) {
        let (path, trash) = (self.path(table), format!("trash{table}"));
        self.define(format!("CREATE TABLE {trash} (old_id bigint, restore int)"));
        let body = format!("INSERT INTO {path} (id) SELECT old_id FROM {trash} WHERE restore = 1;");
        let name = format!("t{table}_undelete");
        if self.engine == Sqlite {
            self.define(format!("CREATE TRIGGER {name} AFTER UPDATE ON {trash} BEGIN {body} END"));
        } else {
            self.procedure(&name, &body);
        }
        self.application.tables[table].undelete = Some(name);
    }

    /// Adds a trigger that generates no ID. Some defeat a fence if they fire before or after it.
    fn add_ordinary_trigger(&mut self, table: usize) {
        let Table { space, insert, .. } = &self.application.tables[table];
        let is_generated = matches!(self.application.spaces[*space], Space::AutoIncrement)
            && matches!(insert, Insert::Statement(_));
        let (when, body) = match (self.engine, self.rng.bool()) {
            (Postgres, _) => ("BEFORE INSERT OR UPDATE", "NEW.version := NEW.version + 1;"),
            (Sqlite, true) => ("AFTER INSERT", "SELECT RAISE(IGNORE) WHERE NEW.side = 1;"),
            (Sqlite, false) => ("BEFORE INSERT", "SELECT RAISE(ABORT, 'no') WHERE NEW.side = 0;"),
            // An import, which brings IDs from another system and has them replaced.
            (_, true) if is_generated => {
                let import = format!("INSERT INTO {} (id) VALUES (1)", self.path(table));
                self.application.tables[table].insert = Insert::Statement(import);
                self.trigger(
                    table,
                    "BEFORE INSERT",
                    "IF NEW.side = 1 THEN SET NEW.id = NULL; END IF;",
                );
                return;
            }
            _ => ("BEFORE INSERT", "SET NEW.version = 1;"),
        };
        let is_new = self.one_in(3);
        self.trigger(table, when, body).is_new = is_new;
    }
}
