//! Protects an in-memory balance with fencing tokens. A paused lease holder that resumes after
//! another client has taken over is rejected.
//!
//!     cargo run --example fenced

#![expect(clippy::print_stdout, reason = "examples print their results")]

use lamport_seq::{Fence, Fenced};

struct Account {
    balance: Fence<i64>,
}

impl Account {
    /// Handles a deposit. The client obtains its token from `Lease::fencing_token`.
    fn deposit(&self, fencing_token: i64, amount: i64) -> Result<i64, Fenced> {
        // Check the token, raise the fence and lock the balance before reading it.
        let mut balance = self.balance.enter(fencing_token)?;
        *balance += amount;
        Ok(*balance)
    }
}

fn main() -> Result<(), Fenced> {
    let account = Account { balance: Fence::new(100) };
    println!("33 deposits 10: {}", account.deposit(33, 10)?);
    println!("33 again: {}", account.deposit(33, 10)?);
    // The previous holder was paused and has not noticed that its lease expired.
    match account.deposit(32, 10) {
        Ok(balance) => println!("32: {balance}"),
        Err(Fenced { highest, .. }) => println!("32 is rejected: the fence is at {highest}"),
    }
    println!("34, the next holder: {}", account.deposit(34, 10)?);
    println!("33 is now rejected: {}", account.deposit(33, 10).is_err());
    Ok(())
}
