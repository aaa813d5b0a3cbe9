//! Connects as libpq does: to each host in turn, with or without TLS as `sslmode` says.

use super::{WHAT, settings::Settings, tls};
use crate::{ExportError, error::explained};
use rand::seq::SliceRandom as _;
use std::{path::Path, time::Duration};
use tokio_postgres::{
    Client, Config, NoTls,
    config::{Host, SslMode},
};

/// Settings that tokio-postgres interprets itself.
const FORWARDED: [&str; 12] = [
    "channel_binding",
    "connect_timeout",
    "keepalives",
    "keepalives_count",
    "keepalives_idle",
    "keepalives_interval",
    "keepalives_retries",
    "load_balance_hosts",
    "options",
    "sslnegotiation",
    "target_session_attrs",
    "tcp_user_timeout",
];

fn invalid(why: String) -> ExportError {
    ExportError::Refused {
        what: "the PostgreSQL client",
        why,
    }
}

pub(super) async fn connect(text: &str) -> Result<Client, ExportError> {
    let settings = Settings::load(text).map_err(invalid)?;
    let modes = tls::attempts(&settings).map_err(invalid)?;
    let mut reasons = Vec::new();
    let mut is_permanent = true;
    for mut server in servers(&settings).map_err(invalid)? {
        let is_socket = matches!(server.get_hosts(), [Host::Unix(_)]);
        for mode in if is_socket { &[SslMode::Disable] } else { modes } {
            let limit = server.get_connect_timeout().copied().unwrap_or(Duration::MAX);
            let Ok(result) = tokio::time::timeout(limit, attempt(server.ssl_mode(*mode), &settings)).await else {
                is_permanent = false;
                reasons.push("connect_timeout expired".to_owned());
                break;
            };
            match result {
                Err(ExportError::Refused { why, .. }) => reasons.push(why),
                Err(ExportError::Unavailable { why, .. }) => {
                    is_permanent = false;
                    reasons.push(why);
                }
                other => return other,
            }
        }
    }
    reasons.dedup();
    let why = reasons.join("; ");
    Err(if is_permanent {
        ExportError::Refused { what: WHAT, why }
    } else {
        ExportError::Unavailable { what: WHAT, why }
    })
}

async fn attempt(server: &Config, settings: &Settings) -> Result<Client, ExportError> {
    if server.get_ssl_mode() == SslMode::Disable {
        let (client, connection) = server.connect(NoTls).await?;
        tokio::spawn(connection);
        return Ok(client);
    }
    let (client, connection) = server.connect(tls::connector(settings).map_err(invalid)?).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// The configuration that all hosts share.
fn shared(settings: &Settings) -> Result<Config, String> {
    let pair = |keyword: &str| {
        let (keyword, value) = match (keyword, settings.get(keyword)?) {
            ("keepalives_count", value) => ("keepalives_retries", value),
            ("target_session_attrs", "primary") => (keyword, "read-write"),
            same => same,
        };
        Some(format!(
            "{keyword}='{}' ",
            value.replace('\\', r"\\").replace('\'', r"\'")
        ))
    };
    let pairs: String = FORWARDED.into_iter().filter_map(pair).collect();
    let mut config = pairs.parse::<Config>().map_err(|error| explained(&error))?;
    let name = settings
        .get("application_name")
        .or(settings.get("fallback_application_name"));
    config.application_name(name.unwrap_or("sundog export"));
    Ok(config)
}

/// One configuration for each host, because each may have its own line in the password file.
fn servers(settings: &Settings) -> Result<Vec<Config>, String> {
    let list = |keyword| {
        settings
            .get(keyword)
            .map_or_else(Vec::new, |list| list.split(',').collect())
    };
    let hosts = list("host");
    let addresses = list("hostaddr");
    let ports = list("port");
    let count = hosts.len().max(addresses.len()).max(1);
    let fits = |list: &[&str]| list.is_empty() || list.len() == count;
    if !(fits(&hosts) && fits(&addresses) && (fits(&ports) || ports.len() == 1)) {
        return Err("host, hostaddr and port differ in length; give one of each for every server".to_owned());
    }
    let user = settings
        .get("user")
        .map(str::to_owned)
        .or_else(|| whoami::username().ok());
    let user = user.ok_or("this process has no user name; set PGUSER")?;
    let dbname = settings.get("dbname").unwrap_or(&user);
    // Linux distributions build libpq with the first directory; the second is upstream's default.
    let sockets = Some("/var/run/postgresql")
        .filter(|path| Path::new(path).is_dir())
        .unwrap_or("/tmp");
    let mut servers = vec![shared(settings)?; count];
    for (index, server) in servers.iter_mut().enumerate() {
        let address = nth(&addresses, index);
        let host = nth(&hosts, index).or(address).unwrap_or(sockets);
        let port = nth(&ports, index).unwrap_or("5432");
        server.host(host).user(&user).dbname(dbname);
        server.port(
            port.parse()
                .map_err(|_| "the port is not a number up to 65535; check PGPORT")?,
        );
        if let Some(address) = address {
            server.hostaddr(
                address
                    .parse()
                    .map_err(|_| "hostaddr is not an IP address; give a name as host")?,
            );
        }
        if let Some(password) =
            settings.password([if host == sockets { "localhost" } else { host }, port, dbname, &user])
        {
            server.password(password);
        }
    }
    if settings.get("load_balance_hosts") == Some("random") {
        servers.shuffle(&mut rand::thread_rng());
    }
    Ok(servers)
}

/// A single entry applies to every server, and an empty one selects the default.
fn nth<'a>(list: &[&'a str], index: usize) -> Option<&'a str> {
    list.get(index)
        .or(list.first())
        .copied()
        .filter(|entry| !entry.is_empty())
}
