//! The `lseq` binary.

fn main() -> std::process::ExitCode {
    lamport_seq_cli::main()
}
