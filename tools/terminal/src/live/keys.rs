//! The state of the live view, and what keys do to it.

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use serde_json::{Value, json};
use sundog_reports::telemetry::Glance;

/// The state of the live view.
#[derive(Default)]
pub(super) struct View {
    pub glance: Glance,
    /// The place of the node that keys act on.
    pub chosen: Option<usize>,
    pub shows_help: bool,
    /// Whether orders can be given.
    pub acts: bool,
    /// Whether one is under way. No other is given until it is done.
    pub is_busy: bool,
    /// What `q` does, in a word.
    pub quit: &'static str,
    /// The link to the page, if there is one.
    pub link: Option<String>,
    /// Lines with the cluster's other URLs.
    pub links: Vec<String>,
    /// The answer to the last key.
    pub status: String,
    /// Why there are no new notes.
    pub trouble: Option<String>,
}

/// What a key asks of the world.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Wish {
    Quit,
    Open(String),
    Order(Value),
}

impl View {
    pub(super) fn press(&mut self, key: KeyEvent) -> Option<Wish> {
        if !key.is_press() || key.modifiers.intersects(KeyModifiers::CONTROL | KeyModifiers::ALT) {
            return (key.is_press() && key.code == KeyCode::Char('c')).then_some(Wish::Quit);
        }
        let (node, last) = (
            self.chosen.unwrap_or_default(),
            self.glance.about.members.len().saturating_sub(1),
        );
        self.status.clear();
        match key.code {
            // Whoever closes the help does not mean to stop the cluster.
            _ if std::mem::take(&mut self.shows_help) => {}
            KeyCode::Char('q') => return Some(Wish::Quit),
            KeyCode::Char('?') => self.shows_help = true,
            KeyCode::Char('o') if self.link.is_some() => return self.link.clone().map(Wish::Open),
            KeyCode::Char('o') => {
                self.status = "JSON-RPC has no dashboard; a Sundog node serves one on its metrics port".into()
            }
            KeyCode::Char(key @ ('k' | 'r' | 'p' | '/')) => return self.order(key, node).map(Wish::Order),
            KeyCode::Char(digit @ '0'..='9') if (digit as usize - '0' as usize) <= last => {
                self.chosen = Some(digit as usize - '0' as usize)
            }
            KeyCode::Up => self.chosen = Some(node.saturating_sub(1)),
            KeyCode::Down => self.chosen = Some(last.min(node + 1)),
            _ => {}
        }
        None
    }

    fn order(&mut self, key: char, node: usize) -> Option<Value> {
        if !self.acts || self.is_busy {
            let why = if self.acts {
                "the last command is still in progress"
            } else {
                "only a localnet accepts commands; pass its --dir"
            };
            self.status = why.into();
            return None;
        }
        (self.is_busy, self.status) = (true, "in progress...".into());
        let network = &self.glance.network;
        Some(match key {
            'k' => json!({"verb": "kill", "node": node}),
            'r' => json!({"verb": "restart", "node": node}),
            'p' if network.paused.contains(&node) => json!({"verb": "resume", "node": node}),
            'p' => json!({"verb": "pause", "node": node}),
            _ if network.groups.is_empty() && network.links.is_empty() => {
                json!({"verb": "partition", "groups": [[node]]})
            }
            _ => json!({"verb": "heal"}),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_closes_the_help_does_nothing_else_and_orders_go_one_at_a_time() {
        let mut view = View {
            acts: true,
            ..View::default()
        };
        let wishes = ['?', 'q', 'k', 'r', 'q'].map(|key| view.press(KeyCode::Char(key).into()));
        assert_eq!(
            wishes,
            [
                None,
                None,
                Some(Wish::Order(json!({"verb": "kill", "node": 0}))),
                None,
                Some(Wish::Quit)
            ]
        );
    }
}
