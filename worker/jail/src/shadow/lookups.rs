//! The name server of user code. It knows only the allowed hosts; what it is asked for tells where a job wanted to go. Pure.

use firesteel_shadow::AllowedHost;
use std::net::IpAddr;

const HEADER_BYTES: usize = 12;
const TYPE_A: u16 = 1;
const TYPE_AAAA: u16 = 28;
const NO_SUCH_NAME: u8 = 3;

#[derive(Debug, PartialEq, Eq)]
pub struct Lookup {
    /// In lower case, without the last dot.
    pub name: String,
    /// Whether it asks for the address of a host that is not allowed.
    pub is_refused: bool,
    pub answer: Vec<u8>,
}

/// The `nameserver` and `search` lines of `resolv.conf`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Resolver {
    pub servers: Vec<IpAddr>,
    pub domains: Vec<String>,
}

impl Resolver {
    pub fn parse(text: &str) -> Self {
        let mut resolver = Self::default();
        for mut words in text.lines().map(str::split_whitespace) {
            match words.next() {
                Some("nameserver") => {
                    resolver.servers.extend(words.next().and_then(|word| word.parse::<IpAddr>().ok()))
                }
                Some("search" | "domain") => {
                    resolver.domains.extend(words.map(|word| word.trim_matches('.').to_lowercase()))
                }
                _ => {}
            }
        }
        resolver
    }

    /// The name as the job has spelled it, as far as that can be told.
    pub fn without_domain<'a>(&self, name: &'a str) -> &'a str {
        let shortened =
            self.domains.iter().filter_map(|domain| name.strip_suffix(domain.as_str())?.strip_suffix('.'));
        shortened.min_by_key(|name| name.len()).unwrap_or(name)
    }

    /// `None` for what is no query.
    pub fn look_up(&self, query: &[u8], allowed: &[AllowedHost]) -> Option<Lookup> {
        let mut labels = Vec::new();
        let mut end = HEADER_BYTES;
        while let length @ 1.. = usize::from(*query.get(end)?) {
            labels.push(String::from_utf8_lossy(query.get(end + 1..=end + length)?).to_lowercase());
            end += 1 + length;
        }
        let question = query.get(HEADER_BYTES..end + 5)?;
        let kind = u16::from_be_bytes([query[end + 1], query[end + 2]]);
        let name = labels.join(".");

        let is_named =
            |host: &&AllowedHost| [name.as_str(), self.without_domain(&name)].contains(&host.name.as_str());
        let host = allowed.iter().find(is_named);
        let addresses =
            host.iter().flat_map(|host| &host.addresses).filter_map(|address| match (address, kind) {
                (IpAddr::V4(address), TYPE_A) => Some(address.octets().to_vec()),
                (IpAddr::V6(address), TYPE_AAAA) => Some(address.octets().to_vec()),
                _ => None,
            });
        let addresses = Vec::from_iter(addresses.take(8));

        let code = if host.is_some() { 0 } else { NO_SUCH_NAME };
        let mut answer =
            vec![query[0], query[1], 0x85, 0x80 | code, 0, 1, 0, addresses.len() as u8, 0, 0, 0, 0];
        answer.extend(question);
        for address in addresses {
            // The question's name, type and class, and a minute to live.
            answer.extend([
                0xC0,
                HEADER_BYTES as u8,
                0,
                kind as u8,
                0,
                1,
                0,
                0,
                0,
                60,
                0,
                address.len() as u8,
            ]);
            answer.extend(address);
        }
        Some(Lookup { name, is_refused: host.is_none() && matches!(kind, TYPE_A | TYPE_AAAA), answer })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUERY: &[u8] = b"\x12\x34\x01\0\0\x01\0\0\0\0\0\0\x05Vault\x04corp\x04test\0\0\x01\0\x01";

    #[test]
    fn only_an_allowed_host_has_an_address() {
        let resolver = Resolver::parse("# made by hand\nsearch corp.test test.\nnameserver 127.0.0.53\n");
        assert_eq!(resolver.servers, [IpAddr::from([127, 0, 0, 53])]);

        let refused = resolver.look_up(QUERY, &[]).unwrap();
        assert_eq!(
            (refused.name.as_str(), refused.is_refused, refused.answer[3] & 15),
            ("vault.corp.test", true, 3)
        );

        let vault =
            AllowedHost { name: "vault".to_owned(), addresses: vec![[127, 0, 0, 9].into()], port: 8200 };
        let allowed = resolver.look_up(QUERY, &[vault]).unwrap();
        assert!(
            !allowed.is_refused
                && allowed.answer.starts_with(&QUERY[..2])
                && allowed.answer.ends_with(&[4, 127, 0, 0, 9])
        );
    }

    #[test]
    fn a_cut_query_gets_no_answer() {
        for length in 0..QUERY.len() {
            assert_eq!(Resolver::default().look_up(&QUERY[..length], &[]), None);
        }
    }
}
