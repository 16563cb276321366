-- Adds the columns that an existing three-column table (name, node, value) lacks.
-- `lseq init --adopt` does this and also writes a creation record for each row.
ALTER TABLE lseq.counters ADD (
    created uuid,
    start_value bigint,
    increment_by bigint,
    min_value bigint,
    max_value bigint,
    strict boolean,
    retired boolean
);
