//! All else that the command does is tested in `tests/cli`, which compiles much faster there. Cargo builds the command for this one.

use std::process::Command;

#[test]
fn the_command_says_which_release_it_is() {
    let output = Command::new(env!("CARGO_BIN_EXE_lseq")).arg("--version").output().unwrap();
    let shown = String::from_utf8_lossy(&output.stdout);
    assert_eq!(shown, format!("lseq {}\n", env!("CARGO_PKG_VERSION")));
}
