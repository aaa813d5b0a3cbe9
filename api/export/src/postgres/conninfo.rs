//! Parses libpq connection strings. tokio-postgres rejects half of the keywords, and cannot tell a default from a given value.
//!
//! Errors never quote a value, because a badly quoted password ends up in its neighbours.

use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;

/// Values by keyword.
pub(crate) type Conninfo = BTreeMap<&'static str, String>;

/// Each keyword, and its environment variable if it has one.
pub(super) const KEYWORDS: &[(&str, &str)] = &[
    ("application_name", "PGAPPNAME"),
    ("channel_binding", "PGCHANNELBINDING"),
    ("client_encoding", ""),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("dbname", "PGDATABASE"),
    ("fallback_application_name", ""),
    ("gssencmode", "PGGSSENCMODE"),
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("keepalives", ""),
    ("keepalives_count", ""),
    ("keepalives_idle", ""),
    ("keepalives_interval", ""),
    ("keepalives_retries", ""),
    ("krbsrvname", ""),
    ("load_balance_hosts", "PGLOADBALANCEHOSTS"),
    ("options", "PGOPTIONS"),
    ("passfile", "PGPASSFILE"),
    ("password", "PGPASSWORD"),
    ("port", "PGPORT"),
    ("require_auth", "PGREQUIREAUTH"),
    ("requirepeer", "PGREQUIREPEER"),
    ("service", "PGSERVICE"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("sslcert", "PGSSLCERT"),
    ("sslcompression", ""),
    ("sslcrl", "PGSSLCRL"),
    ("sslcrldir", "PGSSLCRLDIR"),
    ("sslkey", "PGSSLKEY"),
    ("sslmode", "PGSSLMODE"),
    ("sslnegotiation", "PGSSLNEGOTIATION"),
    ("sslpassword", ""),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslsni", "PGSSLSNI"),
    ("target_session_attrs", "PGTARGETSESSIONATTRS"),
    ("tcp_user_timeout", ""),
    ("user", "PGUSER"),
];

pub(crate) fn keyword(name: &str) -> Option<&'static str> {
    KEYWORDS
        .iter()
        .map(|(keyword, _)| *keyword)
        .find(|keyword| *keyword == name)
}

pub(crate) fn parse(text: &str) -> Result<Conninfo, String> {
    match text
        .strip_prefix("postgres://")
        .or_else(|| text.strip_prefix("postgresql://"))
    {
        Some(rest) => parse_url(rest),
        None => parse_pairs(text),
    }
}

fn insert(settings: &mut Conninfo, name: &str, value: String) -> Result<(), String> {
    let Some(keyword) = keyword(name) else {
        let may_be_secret = settings.keys().any(|keyword| keyword.ends_with("password"))
            || !name.chars().all(|letter| letter.is_ascii_alphabetic() || letter == '_');
        let shown = if may_be_secret {
            "one of its keywords".to_owned()
        } else {
            format!("`{name}`")
        };
        return Err(format!(
            "{shown} is not a supported PostgreSQL setting (check spelling and quoting)"
        ));
    };
    if keyword == "port"
        && !value
            .split(',')
            .all(|port| port.is_empty() || port.parse::<u16>().is_ok())
    {
        return Err("the port is not a number up to 65535".to_owned());
    }
    settings.insert(keyword, value);
    Ok(())
}

fn parse_pairs(mut text: &str) -> Result<Conninfo, String> {
    let mut settings = Conninfo::new();
    while !text.trim().is_empty() {
        let (name, rest) = text
            .split_once('=')
            .ok_or("a setting has no `=` (put a value with spaces in 'quotes')")?;
        let rest = rest.trim_start();
        let quoted = rest.strip_prefix('\'');
        let mut letters = quoted.unwrap_or(rest).chars();
        let mut value = String::new();
        loop {
            match letters.next() {
                None if quoted.is_some() => return Err("a quote is not closed".to_owned()),
                None => break,
                Some('\'') if quoted.is_some() => break,
                Some(letter) if letter.is_whitespace() && quoted.is_none() => break,
                Some('\\') => value.extend(letters.next()),
                Some(letter) => value.push(letter),
            }
        }
        insert(&mut settings, name.trim(), value)?;
        text = letters.as_str();
    }
    Ok(settings)
}

fn decode(text: &str) -> Result<String, String> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded
        .map(Into::into)
        .map_err(|_| "the URL does not decode to UTF-8 (write a literal % as %25)".to_owned())
}

/// Splits at the last `@` before the query, so a password may hold an unescaped `@`, `/` or `?`.
fn split_credentials(url: &str) -> (&str, &str) {
    let starts_query = |at: &usize| {
        url[at + 1..]
            .split_once('=')
            .is_some_and(|(name, _)| keyword(name).is_some())
    };
    let query = url
        .match_indices('?')
        .map(|(at, _)| at)
        .find(starts_query)
        .unwrap_or(url.len());
    url[..query]
        .rfind('@')
        .map_or(("", url), |at| (&url[..at], &url[at + 1..]))
}

fn parse_url(url: &str) -> Result<Conninfo, String> {
    let (credentials, rest) = split_credentials(url);
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (servers, dbname) = rest.split_once('/').unwrap_or((rest, ""));
    let mut hosts = Vec::new();
    let mut ports = Vec::new();
    for server in servers.split(',') {
        let (host, port) = server
            .rsplit_once(':')
            .filter(|_| !server.ends_with(']'))
            .unwrap_or((server, ""));
        hosts.push(host.trim_matches(['[', ']']));
        ports.push(port);
    }
    let mut settings = Conninfo::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let pair = if pair == "ssl=true" { "sslmode=require" } else { pair };
        let (name, value) = pair.split_once('=').ok_or("a parameter of the URL has no `=`")?;
        insert(&mut settings, &decode(name)?, decode(value)?)?;
    }
    let hosts = hosts.join(",");
    let ports = ports.join(",");
    for (name, value) in [
        ("user", user),
        ("password", password),
        ("host", &hosts),
        ("port", &ports),
        ("dbname", dbname),
    ] {
        if !value.is_empty() && !settings.contains_key(name) {
            insert(&mut settings, name, decode(value)?)?;
        }
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_and_pairs_give_only_the_settings_that_they_name() {
        for (text, expected) in [
            ("postgres://", ""),
            ("postgres://db", "host=db"),
            (
                "postgres://ann:a%20@/?b@db:7/chain",
                "dbname=chain|host=db|password=a @/?b|port=7|user=ann",
            ),
            (
                "postgresql://[::1],%2Ftmp:7?user=a@b&ssl=true",
                "host=::1,/tmp|port=,7|sslmode=require|user=a@b",
            ),
            (
                r"host = db password='a \'b' user=c\ d",
                "host=db|password=a 'b|user=c d",
            ),
        ] {
            let found: Vec<_> = parse(text)
                .expect(text)
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect();
            assert_eq!(found.join("|"), expected);
        }
    }
}
