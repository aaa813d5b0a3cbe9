//! The dashboard as one HTML document, live or with a recorded history. It is joined from the files in `page/`.
//!
//! Text in an event stays text: the script never reads it as markup.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use flate2::{Compression, write::GzEncoder};
use sha2::{Digest as _, Sha256};
use std::io::{self, BufWriter};
use sundog_reports::telemetry::Recording;

const STYLE: &str = include_str!("../../page/style.css");

/// These files make one module, and share its names. Their `import` lines are for the type checker.
const SOURCES: &str = concat!(
    include_str!("../../page/elements.js"),
    include_str!("../../page/numbering.js"),
    include_str!("../../page/events.js"),
    include_str!("../../page/past.js"),
    include_str!("../../page/moment.js"),
    include_str!("../../page/source.js"),
    include_str!("../../page/time.js"),
    include_str!("../../page/towers.js"),
    include_str!("../../page/certificates.js"),
    include_str!("../../page/slots.js"),
    include_str!("../../page/turbine.js"),
    include_str!("../../page/poh.js"),
    include_str!("../../page/senders.js"),
    include_str!("../../page/gulfstream.js"),
    include_str!("../../page/ring.js"),
    include_str!("../../page/messages.js"),
    include_str!("../../page/gossip.js"),
    include_str!("../../page/orders.js"),
    include_str!("../../page/network.js"),
    include_str!("../../page/explorer/links.js"),
    include_str!("../../page/explorer/search.js"),
    include_str!("../../page/explorer/values.js"),
    include_str!("../../page/explorer/viewpoint.js"),
    include_str!("../../page/explorer/rows.js"),
    include_str!("../../page/explorer/feed.js"),
    include_str!("../../page/explorer/fork.js"),
    include_str!("../../page/explorer/instructions.js"),
    include_str!("../../page/explorer/flame.js"),
    include_str!("../../page/explorer/debug.js"),
    include_str!("../../page/explorer/block.js"),
    include_str!("../../page/explorer/holdings.js"),
    include_str!("../../page/explorer/features.js"),
    include_str!("../../page/explorer/actions.js"),
    include_str!("../../page/explorer/account.js"),
    include_str!("../../page/timeline.js"),
    include_str!("../../page/transfer.js"),
    include_str!("../../page/explorer/failures.js"),
    include_str!("../../page/transaction.js"),
    include_str!("../../page/numbers.js"),
    include_str!("../../page/frame.js"),
    include_str!("../../page/main.js"),
);

/// The page that asks its server.
#[must_use]
pub fn live() -> String {
    document("")
}

/// The page with a history in it. That is packed and in base64, so no text in it can end its element.
#[must_use]
pub fn replay(recording: &Recording) -> String {
    let pack = || -> io::Result<Vec<u8>> {
        let mut packer = BufWriter::new(GzEncoder::new(Vec::new(), Compression::default()));
        serde_json::to_writer(&mut packer, recording)?;
        packer.into_inner()?.finish()
    };
    document(&STANDARD.encode(pack().expect("writing to memory does not fail")))
}

/// The browser runs this script and this style, which it knows by their hashes, and nothing else.
fn document(recording: &str) -> String {
    let lines: Vec<&str> = SOURCES.lines().filter(|line| !line.starts_with("import ")).collect();
    let script = lines.join("\n");
    // Browsers hash a text after they have made its line ends plain.
    let [style_hash, script_hash] =
        [STYLE, &script].map(|text| STANDARD.encode(Sha256::digest(text.replace('\r', ""))));
    format!(
        include_str!("../../page/index.html"),
        style = STYLE,
        style_hash = style_hash,
        script = script,
        script_hash = script_hash,
        recording = recording
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_is_small_needs_nothing_from_elsewhere_and_makes_no_markup_of_text() {
        let page = live().replace("http://www.w3.org/2000/svg", "");
        assert!(page.len() < 300_000);
        for word in ["://", "innerHTML", "outerHTML", "insertAdjacentHTML", "eval("] {
            assert!(!page.contains(word), "{word}");
        }
    }
}
