//! The drawing in docs/performance.md is what the library does.

use std::process::Command;

#[test]
fn the_drawing_of_blocks_is_current() {
    let drawn = Command::new(env!("CARGO_BIN_EXE_blocks")).output().expect("the program runs");
    let kept = include_bytes!("../../../docs/blocks.svg");
    assert!(
        drawn.status.success() && drawn.stdout == kept,
        "draw it again: cargo run --release -p lamport-seq-simulate --bin blocks > docs/blocks.svg"
    );
}
