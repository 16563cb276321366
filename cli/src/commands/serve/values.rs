//! Parsers for option values. Errors omit the value, which may be a misplaced password.

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;

use anyhow::{Context as _, bail};
use lamport_seq::__private::text;
use lamport_seq::SequenceName;
use lamport_seq_serve::{Answers, View};

pub(super) fn address(value: &str) -> anyhow::Result<SocketAddr> {
    let address = text::value(value)?;
    let address = match address.strip_prefix("localhost:") {
        Some(port) => format!("{}:{port}", Ipv4Addr::LOCALHOST),
        None => address.to_owned(),
    };
    address.parse().context("expected an IP address and port, such as 127.0.0.1:7379 or [::]:7379")
}

/// Parses `NAME=SEQUENCE:IDS`, optionally followed by `:first` or `:last`.
pub(super) fn view(value: &str) -> anyhow::Result<View> {
    let (rest, answers) = match value.rsplit_once(':') {
        Some((rest, "first")) => (rest, Answers::First),
        Some((rest, "last")) => (rest, Answers::Last),
        _ => (value, Answers::default()),
    };

    let parts = rest.split_once('=').and_then(|(name, rest)| {
        let (from, block) = rest.rsplit_once(':')?;
        Some((name, from, block.parse().ok()?))
    });
    let (name, from, block) =
        parts.context("expected NAME=SEQUENCE:IDS, such as orders_seq=orders:50")?;
    Ok(View { name: name.parse()?, sequence: from.parse()?, block, answers })
}

/// Block size limits for one sequence, or for all if there is no name.
pub(super) type BlockSize = (Option<SequenceName>, RangeInclusive<u64>);

/// Parses `[NAME=]MIN..MAX`, or `[NAME=]N` for a fixed size.
pub(super) fn block_size(value: &str) -> anyhow::Result<BlockSize> {
    let (name, sizes) = match value.rsplit_once('=') {
        Some((name, sizes)) => (Some(name.parse()?), sizes),
        None => (None, value),
    };
    let (min, max) = sizes.split_once("..").unwrap_or((sizes, sizes));
    // Reject Rust's `10..=100`, which would otherwise name a sequence `10..`.
    match (min.parse(), max.parse()) {
        (Ok(min), Ok(max)) if !value.contains("..=") => Ok((name, min..=max)),
        _ => bail!("expected [NAME=]MIN..MAX or [NAME=]N, such as orders=10..1000"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn block_size_round_trips(name in "[a-z][a-z=:]{0,9}", min: u64, max: u64) {
            let parsed = block_size(&format!("{name}={min}..{max}"));
            assert_eq!(parsed.ok(), Some((name.parse().ok(), min..=max)));
            assert_eq!(block_size(&max.to_string()).ok(), Some((None, max..=max)));
            block_size(&format!("{min}..={max}")).unwrap_err();
            block_size(&name).unwrap_err();
        }
    }

    #[test]
    fn view_allows_separators_in_the_sequence_name() {
        let read = |text: &str| {
            let View { name, sequence, block, answers } = view(text).unwrap();
            (name.to_string(), sequence.to_string(), block, answers)
        };
        let expected = |name: &str, sequence: &str, block, answers| {
            (name.to_owned(), sequence.to_owned(), block, answers)
        };
        assert_eq!(read("a=b:50"), expected("a", "b", 50, Answers::Either));
        assert_eq!(read("a=b:50:last"), expected("a", "b", 50, Answers::Last));
        assert_eq!(read("a=shop:b=c:10:first"), expected("a", "shop:b=c", 10, Answers::First));
        for text in ["", "a", "a=b", "a=b:", "a=b:-1", "a=b:1.5", "a=b:50:middle", "=b:50", "a=:50"]
        {
            view(text).unwrap_err();
        }
    }

    #[test]
    fn an_address_is_an_ip_address_with_a_port_or_localhost() {
        for (text, expected) in [
            ("127.0.0.1:0", "127.0.0.1:0"),
            ("localhost:7379", "127.0.0.1:7379"),
            (" [::]:7379\r", "[::]:7379"),
        ] {
            assert_eq!(address(text).unwrap().to_string(), expected);
        }
        for text in ["", "7379", ":7379", "127.0.0.1", "example.com:7379", "127.0.0.1:65536"] {
            address(text).unwrap_err();
        }
    }
}
