// Gulf Stream: forwarded transactions, drawn against the leader schedule.

import { box, boxKey, figure, h, label, legend, line, lineKey, picture, remark, table, withCommands } from './elements.js';
import { latestWords, nodeEvent } from './events.js';
import { counted } from './explorer/values.js';
import { rpcSlot } from './numbering.js';
import { senderTables } from './senders.js';
/** @import { Answer, ClusterEvent, Content, Context, Forwarding, Forwards, Member, View } from './explorer/types.js' */
/** @typedef {Forwards & { from: Member, leader: Member }} NamedForwards */

const LANE_HEIGHT = 64;
const LANE_MARGIN = 60;
const SLOT_WIDTH_MIN = 18;
const FORWARDS_LISTED = 40;

/**
 * A lane for each node with its leader slots. An arrow leads from the moment of a forward to the slot that it was for.
 * @param {Context} context @param {NamedForwards[]} forwards @returns {Content}
 */
function schedulePicture({ past, moment, width }, forwards) {
  const count = Math.min(56, Math.floor((width - LANE_MARGIN) / SLOT_WIDTH_MIN));
  const first = Math.max(0, moment.clock - Math.round(0.8 * count));
  const slots = Array.from({ length: count }, (_, offset) => first + offset);
  const step = (width - LANE_MARGIN) / count;
  const laneHeight = past.nodes.length > 6 ? LANE_HEIGHT / 2 : LANE_HEIGHT;
  const height = 40 + laneHeight * past.nodes.length;
  const x = (/** @type {number} */ slot) => LANE_MARGIN + (slot - first) * step;
  const y = (/** @type {Member} */ { place }) => 20 + laneHeight * (place + 0.5);

  const lane = (/** @type {Member} */ node) =>
    [label(0, y(node), node.name, node.colour), line([[LANE_MARGIN, y(node)], [width, y(node)]], 'grid')];
  const leaderSlot = (/** @type {number} */ slot) => {
    const leader = moment.leader(slot);
    const executed = moment.tree.find((block) => block.slot === slot)?.transactions ?? 0;
    return leader?.identity && h('g', { class: leader.colour },
      box([x(slot) + 1, y(leader) - 10], step - 2, 20, executed ? '' : 'soft'),
      executed > 0 && label(x(slot + 0.5), y(leader), executed < 1000 ? executed : `${Math.round(executed / 1000)}k`, 'middle small inverse'));
  };
  const arrow = (/** @type {NamedForwards} */ { from, leader, ledger_slot: slot, ledger_leader_slot: target, transactions }) => {
    const direction = Math.sign(y(leader) - y(from));
    const [fromX, toX, tip] = [x(slot + 0.5), x((target ?? slot) + 0.5), y(leader) - 11 * direction];
    const base = tip - 7 * direction;
    return h('g', { class: `forward ${from.colour}` },
      h('title', {}, `${from.name} forwarded ${figure(transactions)} to ${leader.name} during slot ${rpcSlot(slot)}`),
      h('path', { d: `M${fromX},${y(from)}Q${toX},${y(from) + 8 * direction} ${toX},${base}`, class: 'line' }),
      h('circle', { cx: fromX, cy: y(from), r: 4, class: 'hollow' }),
      line([[toX, tip], [toX - 4, base], [toX + 4, base]]));
  };

  const now = x(moment.clock + 0.5);
  return picture('Forwards and the leader schedule', width, height,
    h('g', {}, past.nodes.map(lane), line([[now, 18], [now, height - 20]], 'line dotted grey'), label(now, height - 10, 'now', 'middle grey')),
    h('g', {}, slots.slice(0, -1).filter((slot) => slot % 4 === 0).map((slot) => label(x(slot), 8, rpcSlot(slot), 'grey'))),
    h('g', {}, slots.map(leaderSlot)),
    h('g', {}, forwards.filter((row) => row.ledger_slot >= first).map(arrow)));
}

/** @param {Context} context @param {NamedForwards[]} forwards @returns {ClusterEvent[]} */
function forwardEvents({ past, source }, forwards) {
  const events = forwards.map(({ at, from, leader, transactions }) =>
    nodeEvent(at, `${from.name} forwarded ${counted(transactions, 'transaction')} to ${leader.name}`));
  /** @type {Answer<{ at: number, kind: string, why: string }[]>[]} */
  const failures = source.ask('failures') ?? [];
  for (const { node, facts } of failures) {
    for (const { at, kind, why } of facts) {
      if (kind === 'dropped') events.push(nodeEvent(at, `${past.node(node).name} dropped a transaction: ${why}`));
    }
  }
  return events;
}

/** @param {Context} context @returns {View} */
export function gulfStreamView(context) {
  const { past, moment, source } = context;
  /** @type {Answer<Forwarding>[] | undefined} */
  const answers = source.ask('explore/gulfstream');
  if (!answers) return { main: remark('Querying the nodes…') };
  if (!answers.length) return { main: h('p', {}, withCommands(source.isLive ? 'No node responded.' : `This file has no forwards. ${source.whyMissing?.('No node responded.')}`)) };

  /** @type {NamedForwards[]} */
  const known = [];
  for (const { node, facts } of answers) {
    for (const row of facts.forwards) {
      const [from, leader] = [past.node(node), past.nodes.find(({ identity }) => identity === row.to)];
      if (from.identity && leader) known.push({ ...row, from, leader });
    }
  }
  const forwards = known.filter(({ at }) => at <= moment.at).sort((a, b) => b.at - a.at);

  const name = (/** @type {Member} */ node) => h('span', { class: node.colour }, node.name);
  const recent = forwards.slice(0, FORWARDS_LISTED)
    .map((row) => [row.slot, name(row.from), name(row.leader), row.leader_slot, figure(row.transactions)]);
  const totals = answers.map(({ node, facts: { totals: { submitted, forwarded, retried, landed, lost, waiting } } }) =>
    [name(past.node(node)), ...[submitted, forwarded, retried, landed, lost, waiting].map((count) => figure(count))]);
  return {
    main: [
      remark('There is no mempool. Every node knows the leader schedule, so it sends transactions straight to the upcoming leaders.'),
      legend([boxKey('soft grey'), 'leader slot'], [boxKey('grey'), 'block with this many transactions'], [lineKey('grey'), 'forward']),
      schedulePicture(context, forwards),
    ],
    tables: [
      senderTables(context),
      table('Totals since each node started', ['node', 'from RPC', 'forwards', 'retries', 'landed', 'lost', 'waiting'], totals),
      !moment.isLatest && remark(`These totals are of ${latestWords(source)}, not of the moment on the slider.`),
      recent.length
        ? table('Recent forwards', ['slot', 'from', 'to leader', 'for slot', 'transactions'], recent)
        : remark(moment.isLatest ? 'Nothing has been forwarded.' : 'No forward is known up to this moment. Nodes keep only their latest.'),
    ],
    events: forwardEvents(context, known),
  };
}
