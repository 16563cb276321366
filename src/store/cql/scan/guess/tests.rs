//! The columns that are found in the kinds of table that public Cassandra applications use.

use super::*;

/// A table, its partition key and its clustering columns after `|`, and the columns that are found.
/// An uncertain one ends in `?`.
const SHAPES: [(&str, &str, &str); 42] = [
    // Video sharing, as in KillrVideo.
    ("users", "userid uuid", ""),
    ("videos", "videoid bigint", "videoid"),
    ("latest_videos", "yyyymmdd text | added_date timestamp, videoid uuid", ""),
    ("comments_by_video", "videoid uuid | commentid timeuuid", ""),
    ("comments_by_video", "videoid bigint | commentid bigint", "commentid"),
    // Timelines and chats, as in Twissandra and Discord.
    ("tweets", "tweet_id uuid", ""),
    ("timeline", "username text | time timeuuid", ""),
    ("messages", "channel_id bigint | message_id bigint", "message_id"),
    ("messages", "channel_id bigint, bucket int | message_id bigint", "message_id"),
    // Tracing, as in Jaeger and Zipkin.
    ("traces", "trace_id blob | span_id bigint, span_hash bigint", ""),
    ("service_name_index", "service_name text, bucket int | start_time bigint", ""),
    ("span", "trace_id text | ts_uuid timeuuid, id text", ""),
    // Event journals and workflows, as in Akka Persistence and Temporal.
    ("messages", "persistence_id text, partition_nr bigint | sequence_nr bigint, at timeuuid", ""),
    ("snapshots", "persistence_id text | sequence_nr bigint", ""),
    (
        "executions",
        "shard_id int | type int, run_id uuid, task_id bigint",
        "shard_id? type? task_id?",
    ),
    (
        "tasks",
        "namespace_id uuid, queue text, queue_type int | type int, task_id bigint",
        "task_id",
    ),
    ("queue", "queue_type int | message_id bigint", "queue_type? message_id?"),
    ("history_node", "tree_id uuid | branch_id uuid, node_id bigint, txn_id bigint", "txn_id?"),
    // Measurements, as in ThingsBoard, KairosDB and CarePet.
    (
        "ts_kv_cf",
        "entity_type text, entity_id timeuuid, key text, partition bigint | ts bigint",
        "",
    ),
    ("data_points", "key blob | column1 blob", ""),
    ("sensor_avg", "sensor_id uuid | date date, hour int", ""),
    ("pet", "owner_id uuid | pet_id uuid", ""),
    // The hotels and cyclists of the Cassandra and DataStax manuals.
    ("available_rooms_by_hotel_date", "hotel_id text | date date, room_number smallint", ""),
    ("reservations_by_confirmation", "confirm_number text", ""),
    ("rank_by_year_and_name", "race_year int, race_name text | rank int", ""),
    ("calendar", "race_id int | race_start_date timestamp, race_end_date timestamp", "race_id?"),
    ("cyclist_id", "id_num int", "id_num"),
    // Shops that come from SQL, as in TPC-C, Chinook and Northwind.
    ("orders", "o_w_id int, o_d_id int | o_id int", "o_id?"),
    ("item", "i_id int", "i_id"),
    ("Invoice", "CustomerId int | InvoiceId int", "InvoiceId"),
    ("invoice_line", "invoice_id int | invoice_line_id int", "invoice_line_id"),
    ("categories", "shop text | category_id smallint", "category_id"),
    ("addresses", "customer text | address_id varint", "address_id"),
    ("people", "tenant text, person_id bigint", "person_id"),
    // Common variations.
    ("orders", "order_no bigint", "order_no"),
    ("orders", "customer text | order_id bigint", "order_id"),
    ("order", "customer text | orders_id bigint", "orders_id"),
    ("orders", "order_id bigint | id int", "order_id? id?"),
    ("payments", "day int | payment_id bigint", "payment_id"),
    ("receipts", "customer_id int | at timeuuid", "customer_id?"),
    ("documents", "id uuid | version int", ""),
    ("documents", "id uuid | author_id int", ""),
];

fn schema(key: &str) -> TableSchema {
    let mut rows = Vec::new();
    for (columns, kind) in key.split(" | ").zip(["partition_key", "clustering"]) {
        for (column, position) in columns.split(", ").zip(0..) {
            let (name, cql_type) = column.split_once(' ').unwrap();
            rows.push((position, name.into(), kind.into(), cql_type.into()));
        }
    }
    TableSchema::from_rows(rows)
}

#[test]
fn the_id_is_found_in_any_part_of_the_primary_key() {
    for (table, key, expected) in SHAPES {
        let describe = |Guess { column, is_certain, .. }| {
            format!("{}{}", column.name, if is_certain { "" } else { "?" })
        };
        let found = guess_in("shop", table, &schema(key), false).into_iter().map(describe);
        assert_eq!(Vec::from_iter(found).join(" "), expected, "{table} ({key})");
    }
}

#[test]
fn keys_are_the_columns_before_the_last_integer() {
    for (key, expected) in [
        ("tenant text | year int, n int", Some("shop.tickets.n:tenant:year")),
        ("n int", None),
        ("tenant blob | n int", None),
    ] {
        let found = guess_in("shop", "tickets", &schema(key), true).pop();
        assert_eq!(found.map(|guess| guess.column.to_string()).as_deref(), expected, "{key}");
    }
}
