//! The lines of the live view, for a screen of any size.

use super::keys::View;
use crate::{
    table::{Column, Table},
    text,
};
use ratatui::{
    style::{Color, Style, Stylize as _},
    text::Line,
};
use sundog_reports::telemetry::{Cause, Condition, Diagnosis, Glance, State};
use sundog_types::quote::printable;

/// A node of which only votes are known counts as silent if the last is this many slots old.
const SILENT_SLOTS: u64 = 32;

/// A shorter screen keeps its room for the nodes and the diagnosis.
const ROWS_FOR_LINKS: usize = 24;

const HEAD: [Column; 11] = [
    Column::left("  node", 0),
    Column::left("role", 2).at_least(6),
    Column::right("slot", 3),
    Column::right("lag", 4),
    Column::right("root", 6),
    Column::right("vote", 5),
    Column::right("stake", 7),
    Column::right("cpu", 8).at_least(4),
    Column::right("memory", 9),
    Column::left("state", 1).at_least(10),
    Column::left("identity", 10),
];

const HELP: &str = "\
up, down, 0-9  select a node
k  kill it, as in a crash
r  restart it
p  pause or resume it
/  partition it from the others, or heal the network
o  open the dashboard in a browser
q  quit; also stops a localnet that was started here

slot     the block that the node would build on
lag      slots behind the most advanced node
root     the latest block that it will never roll back
vote     the slot of its last vote
tx/s     confirmed transactions, votes included
latency  from the start of a slot to its confirmation

Any key closes this help.";

/// The whole screen.
pub(super) fn screen(view: &View, columns: usize, rows: usize) -> Vec<Line<'static>> {
    let mut foot = wrapped(
        view.trouble.as_ref().unwrap_or(&view.status),
        columns,
        Color::Yellow.into(),
    );
    if rows >= ROWS_FOR_LINKS && !view.shows_help {
        // A link that is cut off would lead somewhere else.
        let whole = view.links.iter().filter(|line| line.len() <= columns);
        foot.extend(whole.map(|line| Line::from(printable(line))));
    }
    let orders = if view.acts {
        "k kill  r restart  p pause  / partition  "
    } else {
        ""
    };
    let keys = format!(
        "{orders}{}? help  q {}",
        if view.link.is_some() { "o dashboard  " } else { "" },
        view.quit
    );
    foot.push(
        Line::from(if keys.len() > columns {
            keys.replace("o dashboard  ", "")
        } else {
            keys
        })
        .reversed(),
    );
    let room = rows.saturating_sub(foot.len());
    let mut lines = if view.shows_help {
        HELP.lines().map(Line::from).collect()
    } else {
        cluster(view, columns, room)
    };
    lines.resize(room, Line::default());
    lines.extend(foot);
    lines
}

/// The summary, the nodes, and as many of the last events as there is room for.
pub(super) fn cluster(view: &View, columns: usize, rows: usize) -> Vec<Line<'static>> {
    let glance = &view.glance;
    let page = view
        .link
        .iter()
        .filter_map(|link| link.split('#').next())
        .map(|url| format!("dashboard {url}"));
    let mut lines = vec![
        fitted(
            [format!("Sundog {}", glance.about.title)].into_iter().chain(page),
            columns,
        )
        .bold(),
    ];
    let foremost = glance.foremost().cloned().unwrap_or_default();
    let (state, pace) = (foremost.state.unwrap_or_default(), foremost.pace.unwrap_or_default());
    let slots = [
        ("slot", state.clock),
        ("confirmed", state.confirmed),
        ("finalized", state.finalized),
    ];
    let diagnosis = glance.diagnosis();
    lines.push(fitted(
        slots
            .map(|(name, slot)| format!("{name} {}", glance.numbering.number(slot)))
            .into_iter()
            .chain([diagnosis.headline()]),
        columns,
    ));
    let latency = pace.latency_ms.map_or_else(
        || "nothing is being confirmed".to_owned(),
        |ms| format!("latency {ms} ms"),
    );
    let rate = match pace.tps {
        0 if pace.tps_hundredths > 0 => format!("0.{:02}", pace.tps_hundredths),
        whole => whole.to_string(),
    };
    let mut figures = vec![format!("{rate} tx/s"), latency];
    if !pace.is_stalled {
        figures.push(format!("skipped {} %", pace.skipped_percent));
    }
    lines.push(fitted(
        figures
            .into_iter()
            .chain(diagnosis.protocol.map(|protocol| protocol.to_string())),
        columns,
    ));
    let turns = glance
        .leaders
        .range(state.clock..)
        .filter(|(slot, _)| **slot == state.clock || *slot % 4 == 0);
    let when = |slot: u64| {
        if slot == state.clock {
            "leader".to_owned()
        } else {
            format!("{}:", glance.numbering.number(slot))
        }
    };
    lines.push(fitted(
        turns.map(|(slot, leader)| format!("{} {}", when(*slot), glance.name(*leader))),
        columns,
    ));
    let links = glance
        .network
        .links
        .iter()
        .map(|link| format!("{} to {}: {}", link.from, link.to, link.fault));
    lines.push(
        fitted(
            glance
                .network
                .partition()
                .map(|groups| format!("partitioned: {groups}"))
                .into_iter()
                .chain(links),
            columns,
        )
        .red(),
    );
    let is_halted = diagnosis.state == Condition::Halted;
    let verdict = match diagnosis.state {
        Condition::Healthy => Vec::new(),
        Condition::Degraded if diagnosis.starting => wrapped(&diagnosis.to_string(), columns, Style::new()),
        Condition::Degraded => wrapped(&with_slow_slots(&diagnosis), columns, Color::Yellow.into()),
        Condition::Halted => wrapped(&diagnosis.to_string(), columns, Color::Red.into()),
    };
    lines.extend(nodes(
        view,
        &state,
        is_halted,
        columns,
        rows.saturating_sub(12 + verdict.len()).max(3),
    ));
    lines.extend(verdict);
    lines.push(Line::default());
    let mut events = Vec::new();
    for (at, words) in glance.events.iter().rev() {
        let seconds = at.saturating_sub(glance.about.began) / 1_000;
        let event = wrapped(
            &format!("{}:{:02} {words}", seconds / 60, seconds % 60),
            columns,
            Style::new(),
        );
        if !events.is_empty() && lines.len() + events.len() + event.len() > rows {
            break;
        }
        events.splice(..0, event);
    }
    lines.extend(events);
    lines
}

/// The diagnosis with its first cause, and with slow slots, which an overloaded machine would otherwise hide.
fn with_slow_slots(diagnosis: &Diagnosis) -> String {
    match diagnosis
        .causes
        .iter()
        .skip(1)
        .find(|finding| finding.cause == Cause::SlowSlots)
    {
        Some(slow) => format!("{diagnosis}; {slow}"),
        None => diagnosis.to_string(),
    }
}

/// The table, with so many nodes around the chosen one.
fn nodes(view: &View, cluster: &State, is_halted: bool, columns: usize, most: usize) -> Vec<Line<'static>> {
    let all = view.glance.about.members.len();
    let first = view
        .chosen
        .unwrap_or_default()
        .saturating_sub(most / 2)
        .min(all.saturating_sub(most));
    let rows: Vec<_> = (first..all.min(first + most))
        .map(|place| cells(view, cluster, is_halted, place))
        .collect();
    let style = |[_, role, .., state, _]: &[String; 11]| match (role.as_str(), state.as_str()) {
        (_, "down" | "halted") => Color::Red.into(),
        ("leader", "ok") => Color::Green.into(),
        (_, "ok") => Style::new(),
        _ => Color::Yellow.into(),
    };
    let styles: Vec<Style> = [Style::new().bold()]
        .into_iter()
        .chain(rows.iter().map(style))
        .collect();
    let lines = Table::new(HEAD, rows)
        .lines(columns)
        .into_iter()
        .zip(styles)
        .map(|(line, style)| Line::styled(printable(&line), style));
    lines
        .chain((all > most).then(|| Line::from(format!("  {most} of {all} nodes; up and down show the others"))))
        .collect()
}

fn cells(view: &View, cluster: &State, is_halted: bool, place: usize) -> [String; 11] {
    let glance = &view.glance;
    let (member, row) = (&glance.about.members[place], glance.row(place));
    let shown = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let number = |slot: Option<u64>| shown(slot.map(|slot| glance.numbering.number(slot).to_string()));
    let (tip, voted) = (
        row.state.as_ref().map(|state| state.tip),
        row.vote.as_ref().map(|vote| vote.block.0),
    );
    let lag = tip.or(voted).map(|slot| cluster.tip.saturating_sub(slot));
    let total: f64 = glance.about.members.iter().map(|member| member.stake as f64).sum();
    let usage = row.usage.filter(|_| glance.runs(place));
    let leads = glance.leaders.get(&cluster.clock) == Some(&member.id);
    [
        format!("{} {}", if view.chosen == Some(place) { '>' } else { ' ' }, member.name),
        if leads {
            "leader"
        } else if member.stake > 0 || voted.is_some() {
            "voter"
        } else {
            "rpc"
        }
        .to_owned(),
        number(tip),
        shown(lag.map(|slots| slots.to_string())),
        number(
            row.vote
                .as_ref()
                .map(|vote| vote.root)
                .or(row.state.as_ref().map(|state| state.finalized)),
        ),
        number(voted),
        format!("{:.1}%", 100.0 * member.stake as f64 / total.max(1.0)),
        shown(usage.map(|usage| format!("{:.0}%", usage.cpu_percent))),
        shown(usage.map(|usage| format!("{} MiB", usage.memory_bytes >> 20))),
        match condition(glance, place, lag) {
            "ok" | "behind" if is_halted => "halted",
            word => word,
        }
        .to_owned(),
        member.identity.clone(),
    ]
}

fn condition(glance: &Glance, place: usize, lag: Option<u64>) -> &str {
    match (&glance.row(place).state, lag) {
        _ if glance.network.down.contains(&place) => "down",
        _ if glance.network.paused.contains(&place) => "paused",
        (
            Some(State {
                trouble: Some(trouble), ..
            }),
            _,
        ) => trouble,
        (Some(state), _) if state.is_abstaining() => "not voting",
        (Some(State { holds, .. }), _) if !holds.is_empty() => "waiting",
        (None, Some(SILENT_SLOTS..)) => "silent",
        (None, None) => "unknown",
        _ => "ok",
    }
}

/// A line with as many whole parts as fit, and the first in any case.
fn fitted(parts: impl IntoIterator<Item = String>, columns: usize) -> Line<'static> {
    let mut width = 0;
    let fits = |part: &String| {
        let before = width;
        width += part.chars().count() + 3;
        before == 0 || width <= columns.saturating_add(3)
    };
    Line::from(printable(
        &parts.into_iter().take_while(fits).collect::<Vec<_>>().join("   "),
    ))
}

/// A text on as many lines as it takes. All but the first are indented.
fn wrapped(text: &str, columns: usize, style: Style) -> Vec<Line<'static>> {
    let lines = text::wrapped(&printable(text), columns, "     ");
    lines.into_iter().map(|line| Line::styled(line, style)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_reports::{
        queries::NodeId,
        telemetry::{About, Batch, Member, Note, NoteKind, Vote, event::Event},
    };
    use sundog_types::usage::Usage;

    fn view(nodes: u8) -> View {
        let members: Vec<_> = (0..nodes)
            .map(|node| Member::new(&[node + 1; 32].into(), 5).numbered(node.into()))
            .collect();
        let notes = |node: NodeId| {
            let state = NoteKind::State(State {
                clock: 120_001,
                tip: 120_000,
                ..State::default()
            });
            let vote = NoteKind::Vote(Vote {
                voter: node,
                block: sundog_reports::telemetry::BlockKey(120_000, 1),
                root: 119_969,
                tower: Vec::new(),
            });
            let usage = NoteKind::Usage(Usage {
                cpu_percent: 104.0,
                memory_bytes: 150 << 20,
                disk_bytes: 0,
            });
            let event = NoteKind::Event(Event::plain(format!("says \x1b[2J {}the end", "word ".repeat(20))));
            [state, vote, usage, event].map(|what| Note { at: 0, node, what })
        };
        let mut view = View {
            acts: true,
            quit: "stop",
            link: Some(String::new()),
            chosen: Some(members.len() - 1),
            ..View::default()
        };
        let notes = members.iter().flat_map(|member| notes(member.id)).collect();
        view.glance.take(Batch {
            about: About {
                members,
                ..About::default()
            },
            notes,
            ..Batch::default()
        });
        view
    }

    fn shown(view: &View, columns: usize, rows: usize) -> String {
        let lines = screen(view, columns, rows);
        assert!(
            lines.len() == rows && lines.iter().all(|line| line.width() <= columns),
            "{lines:#?}"
        );
        ratatui::text::Text::from(lines).to_string()
    }

    #[test]
    fn a_usual_terminal_has_every_figure_and_a_narrow_one_the_most_important() {
        let head = |text: String| {
            text.lines()
                .nth(5)
                .expect("a head")
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
        };
        assert_eq!(
            head(shown(&view(3), 80, 24)),
            "node role slot lag root vote stake cpu memory state"
        );
        assert_eq!(head(shown(&view(3), 60, 20)), "node role slot lag root vote state");
    }

    #[test]
    fn the_chosen_one_of_many_nodes_and_the_whole_last_event_are_shown_as_text() {
        let text = shown(&view(200), 60, 20);
        assert!(
            text.contains("> node-199") && text.contains("the end") && !text.contains('\x1b'),
            "{text}"
        );
        assert_eq!(screen(&view(200), 0, 0).len(), 1, "and no screen is too small");
    }

    #[test]
    fn a_halted_cluster_shows_the_cause_and_the_fix_and_no_node_is_ok() {
        let mut view = view(3);
        view.glance.network.down = vec![1];
        let text = shown(&view, 200, 24);
        assert!(
            text.contains("halted since slot 0; stake offline: node-1 is down (33 % of the stake)"),
            "{text}"
        );
        assert!(
            text.contains("fix: `sundog localnet restart 1`") && !text.contains(" ok "),
            "{text}"
        );
    }

    #[test]
    fn slow_slots_are_shown_once_whatever_cause_comes_first() {
        let mut diagnosis = view(3).glance.diagnosis();
        let starting = Glance::default().diagnosis().causes.remove(0);
        let finding = |cause, text: &str| {
            let mut finding = starting.clone();
            (finding.cause, finding.text) = (cause, text.to_owned());
            finding
        };
        diagnosis.causes = vec![
            finding(Cause::OverloadedMachine, "load 28"),
            finding(Cause::SlowSlots, "466 ms"),
        ];
        let line = with_slow_slots(&diagnosis);
        assert!(
            line.contains("overloaded machine: load 28") && line.ends_with("; slow slots: 466 ms"),
            "{line}"
        );

        diagnosis.causes.remove(0);
        assert_eq!(with_slow_slots(&diagnosis).matches("466 ms").count(), 1);
    }
}
