// The list of recent transactions that failed, were dropped or were rejected.

import { badge, button, h, remark, table } from '../elements.js';
import { linked, signatureLink, slotLink } from './links.js';
import { timeOfDay } from './values.js';
/** @import { Answer, Content, Context, Failure, List, Row, TransactionPage } from './types.js' */

const FAILURES_SHOWN = 20;
/** @type {Record<string, string | undefined>} The outcomes that overtake a failure. */
const LATER_OUTCOMES = { succeeded: 'succeeded', processed: 'processed', 'rolled-back': 'rolled back' };

/** @param {Row} row @returns {Failure} */
function failureOfRow({ signature, slot, time, explanation: { error } }) {
  return { at: 1000 * time, kind: 'failed', signature, slot, why: error?.message ?? error?.text ?? '', is_expiry: false };
}

/**
 * One report for each transaction, newest first. Failing in a block says more than any node's drop or rejection.
 * @param {Context} context @param {Answer<Failure[]>[]} answers @param {Row[]} failedRows @returns {Failure[]}
 */
function failuresOf({ moment }, answers, failedRows) {
  const reports = answers.flatMap(({ facts }) => facts).filter(({ at }) => at <= moment.at || moment.isLatest);
  const bySignature = Map.groupBy(reports.sort((a, b) => a.at - b.at), ({ signature }) => signature);
  const decisive = (/** @type {Failure[]} */ same) =>
    same.find(({ kind }) => kind === 'failed') ?? same.findLast((failure) => !failure.is_expiry) ?? same[same.length - 1];
  const reported = [...bySignature.values()].map(decisive).sort((a, b) => b.at - a.at);

  // A node forgets its list when it restarts, but its ledger still has the failures in blocks.
  return [...reported, ...failedRows.filter(({ signature }) => !bySignature.has(signature)).map(failureOfRow)];
}

/** @param {Context} context @returns {Content} */
export function failureList(context) {
  const { source, ui, set } = context;
  /** @type {Answer<Failure[]>[] | undefined} */
  const answers = source.ask('failures');
  /** @type {Answer<List>[] | undefined} */
  const inLedger = source.ask('list/feed?outcome=failed');
  if (!answers || !inLedger) return remark('Querying the nodes for failures…');
  if (source.isLive && !answers.length) return remark('No node answers.');

  const failedRows = inLedger[0]?.facts.rows ?? [];
  const all = failuresOf(context, answers, failedRows);
  if (!all.length) return remark('No recent failure is known. A node lists what it has dropped or rejected only until it restarts.');

  const ofKind = (/** @type {string | undefined} */ kind) => all.filter((failure) => kind === 'all' || failure.kind === kind);
  const filter = (/** @type {string} */ kind) =>
    button(`${kind} ${ofKind(kind).length}`, () => set({ failures: kind }), { 'aria-pressed': String(kind === ui.failures) });
  const row = (/** @type {Failure} */ { at, signature, kind, slot, why }) => {
    // What one node dropped or rejected, or what failed on a losing fork, may have landed since.
    /** @type {Answer<TransactionPage>[] | undefined} */
    const pages = source.askWhenIdle(`trace/${signature}`);
    const now = pages?.[0]?.facts.outcome;
    const later = LATER_OUTCOMES[now?.kind ?? ''];
    const outcome = later ? badge(`${kind}, then ${later}`, 'grey') : badge(kind, 'bad');
    const name = now?.kind === kind && now.explanation?.error?.name;
    const reason = h('span', { class: 'why' }, name && !why.includes(name) && [h('b', {}, name), ': '], linked(why));

    // A transaction in a block has that block's time, as in the feed.
    const seconds = failedRows.find((failed) => failed.signature === signature)?.time ?? at / 1000;
    return [signatureLink(signature), outcome, h('time', {}, timeOfDay(seconds)), slot === null ? '' : slotLink(slot), reason];
  };

  const chosen = ofKind(ui.failures);
  const shown = chosen.slice(0, FAILURES_SHOWN);
  const caption = `Recent failures${chosen.length > FAILURES_SHOWN ? `, the newest ${FAILURES_SHOWN}` : ''}`;
  return [
    h('div', { class: 'row', role: 'group', 'aria-label': 'Filter failures' }, ['all', 'failed', 'dropped', 'rejected'].map(filter)),
    table(caption, ['transaction', 'outcome', 'time', 'slot', 'reason'], shown.map(row), shown.map(({ signature }) => signature)),
  ];
}
