//! Checks that `docs/blocks.svg` matches the library's block sizing.

use std::process::Command;

#[test]
fn the_block_size_chart_is_current() {
    let output = Command::new(env!("CARGO_BIN_EXE_blocks")).output().unwrap();
    assert!(
        output.status.success() && output.stdout == include_bytes!("../../../../docs/blocks.svg"),
        "regenerate: cargo run --release -p lamport-seq-simulate --bin blocks > docs/blocks.svg"
    );
}
