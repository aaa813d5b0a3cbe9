//! `sundog validator ready`: `/ready` as an exit status, for a container that has no HTTP client.

use anyhow::bail;
use sundog_client::{Client, admin::RpcService};
use sundog_rpc::rest::READY_PATH;
use sundog_terminal::say;
use sundog_types::quote::printable;

pub(super) fn run(service: RpcService) -> anyhow::Result<()> {
    let url = format!("http://{}{READY_PATH}", service.address);
    let (status, body) = Client::new(&url).page(&url)?;
    let state = printable(body.trim());
    match status {
        200 => say(state),
        503 => bail!("the validator is not ready ({state})"),
        _ => bail!("{url} responded with status {status}; check that it is a Sundog validator"),
    }
    Ok(())
}
