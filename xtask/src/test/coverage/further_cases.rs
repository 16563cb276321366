//! The tests with servers that the gate leaves to a full run.

/// Name fragments of those tests. Each comment says what the gate keeps of their kind.
pub(super) const FURTHER_CASES: &[&str] = &[
    // The conformance suite, concurrent creations of the tables, and a table with wrong columns.
    "cql::addresses::live_",
    "live_a_deadline_that_has_passed",
    "live_a_session_with_other_defaults",
    "live_a_table_whose_rows_expire",
    "live_another_format_is_refused",
    "live_schema_creation_is_idempotent",
    "live_three_column_table_is_adopted",
    // The order of ceilings, and a damaged one.
    "live_s33_every_field",
    "live_s34_an_older_store",
    "live_s9_an_invalid_table_of_ceilings",
    // The life of a sequence, concurrent commands, and an undeclared store.
    "live_a_blocked_or_ended_runtime",
    "live_init_is_idempotent",
    "live_init_restores_a_lost_format_version",
    "live_init_warns_of_low_replication",
    "live_issues_the_largest_bigint",
    "live_the_protection_off_is_recorded",
    // The refusal of a new sequence, and of a first block, beside a filled table.
    "live_an_int_column_limits",
    "live_other_ids_and_failed_lookups",
    "live_rows_of_a_concurrent_creator",
    "live_the_columns_in_the_working_directory",
    // `doctor` on a healthy cluster, and after third-party writes, lost writes and a missed repair.
    "doctor::advice::",
    "doctor::columns::live_",
    "doctor::creation_records::live_",
    "doctor::exhaustion::live_",
    "doctor::per_key::",
    "doctor::tombstones::",
    "live_doctor_covers_all_sequences",
    "live_doctor_does_not_report_in_flight_writes",
    "live_doctor_scans_columns_in_another_keyspace",
    // `doctor` on a keyspace that is not durable, and on rows that were written by hand.
    "doctor::misconfigured::live_cassandra_only",
    "live_doctor_fixes_a_single_replica",
    "live_doctor_fixes_rows",
    "live_doctor_needs_a_keyspace",
    // The hints for a column that is ahead, a plain write and an unprotected cluster.
    "hints::live_full_table",
    "hints::live_future_write",
    "hints::live_missing_keyspace",
    "hints::live_plain_write_to_key",
    "hints::live_registered_second_cluster",
    "hints::live_skipped_sequences",
    "hints::live_table_as_migration_source",
    "hints::stock_unsafe_keys",
    // A lease after a crash and after a restore, and a fence on the cluster.
    "lease::docs::live_postgresql",
    "live_all_columns_of_a_free_lease",
    "live_lease_run_excludes_other_clients",
    "live_lease_table_is_required",
    // Recoveries with a complete scan, with a failed one and without one.
    "recover::data::live_a_strict_sequence",
    "recover::data::live_independent_store_replaces_the_scan",
    "recover::data::live_narrow_column",
    // A table that is continued in a healthy store, and one after a restore.
    "recover::data::live_a_failed_scan_of_a_new_table",
    "recover::data::live_an_empty_table",
    "recover::data::live_continuing_a_table_after_create",
    "recover::data::live_continuing_a_table_with_keys",
    "recover::data::live_starting_a_sequence_reads_only",
    "recover::data::stock_continuing_a_table",
    // A scan with a failed page, and the detection of lost writes by watermarks.
    "live_a_scan_pages_through_a_full_bucket",
    "live_cassandra_only_scan_gets_past_tombstones",
    "live_s17_listings_skip_only",
    "live_scan_reads_every_kind",
    // Servers that share keys across restarts, and one that follows an operator's changes.
    "live_a_column_takes_its_default",
    "live_nodes_a_missing_format_version",
    "live_s20_server_follows_once",
    "live_server_is_not_ready_until",
    // One explanation of gaps and one example. Benchmarks run on other stores.
    "live_bench_compares",
    "live_existing_session_example",
    "live_explain_table_is_optional",
    "live_on_duty_example",
    "live_per_key_bench",
    "live_shop_keeps_every_order",
    "live_tutorial_stores_orders",
    // A paused node at the start of a client and during its calls.
    "s13_paused_node_does_not_block_statement_preparation",
    "s13_quorum_reads_do_not_wait",
    // `lseq status` on a store with ceilings.
    "headroom::stock_alloc_waits",
    "headroom::stock_init_shows",
    // The restore of a real snapshot.
    "stock_files_snapshot_restore",
    "stock_row_set_back",
    // A power loss with `skip-ahead`, and one with a watermark store.
    "stock_files_crash_reissues_no_id",
    // A migration to the cluster and back, and one that is seeded twice at once.
    "live_killed_seed_can_be_resumed",
    "live_target_column_must_hold",
    // Random migrations, fences and their bypasses, killed steps, rollbacks and shards.
    "generated_applications::sources_",
    "generated_triggers::sources_",
    "large_schema::sources_",
    "migrate::correction::",
    "migrate::privileges::",
    "migrate::results::",
    "migrate::rules::",
    "migrate::scripts::",
    "migrate::seed_rows::",
    "migrate::situations::",
    "migrate::timeouts::",
    "sources_interleaved_shards",
    "sources_mariadb_steps_abort_no_writer",
    "sources_one_opaque_routine",
    // The conformance of a SQL watermark store, its outages, its restores and its copies.
    "sources_init_creates_a_table_that_migration_ignores",
    "sources_mysql_trusts_only",
    "watermark_store::connections::",
    "watermark_store::requests::",
    "watermark_store::schemas::",
    "watermark_store::urls::",
];
