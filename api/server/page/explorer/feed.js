// The live feed of transactions other than votes.

import { button, figure, h, remark, table } from '../elements.js';
import { rpcSlot } from '../numbering.js';
import { transferButton } from '../transfer.js';
import { abbreviated, asPosition, hrefOf, isAddress, knownName, queryOf, signatureLink, slotLink } from './links.js';
import { transactionTable } from './rows.js';
import { counted } from './values.js';
import { card, chosenCommitment, chosenNode, dropdown, pageTitle, silenceRemark, viewpointControls } from './viewpoint.js';
/** @import { Answer, Content, Context, FeedCoverage, List, Row } from './types.js' */
/** @typedef {{ outcome?: string, program?: string }} FeedFilter */

const FEED_OUTCOMES = ['succeeded', 'failed', 'rolled-back'];
const RECORDED_BLOCKS_SHOWN = 25;

/**
 * @param {Context} context
 * @param {FeedFilter} filter
 * @param {List | undefined} list
 * @returns {Content}
 */
function feedFilters({ ui, set, open }, filter, list) {
  const outcomeButton = (/** @type {string | undefined} */ outcome) => {
    const choose = () => open({ view: 'transaction', ...filter, outcome });
    return button(outcome?.replace('-', ' ') ?? 'all', choose, { 'aria-pressed': String(outcome === filter.outcome) });
  };
  const calls = list?.rows.flatMap(({ explanation }) => explanation.instructions) ?? [];
  const nameOf = (/** @type {string} */ address) => {
    const name = calls.find(({ program }) => program === address)?.program_name;
    return knownName(address) ?? (name ? `${abbreviated(address)} ${name}` : abbreviated(address));
  };
  // The order is fixed, so that an open list does not move as programs get busier.
  const programs = [...new Set([...(list?.coverage?.programs ?? []), ...(filter.program ? [filter.program] : [])])].sort();
  /** @type {[string, string][]} */
  const options = programs.map((address) => [address, nameOf(address)]);
  return h('div', { class: 'row' },
    h('div', { class: 'segments', role: 'group', 'aria-label': 'Outcome' }, [undefined, ...FEED_OUTCOMES].map(outcomeButton)),
    dropdown('Program', [['', 'all'], ...options], filter.program ?? '', (program) => open({ view: 'transaction', ...filter, program })),
    button(ui.heldFeed ? 'Resume feed' : 'Pause feed', () => set({ heldFeed: ui.heldFeed ? undefined : list })),
    button('Rejected and dropped ↓', () => document.querySelector('[aria-label=Failures]')?.scrollIntoView(), { class: 'link to-failures' }));
}

/**
 * Says what the list leaves out.
 * @param {FeedCoverage} coverage
 * @param {Row[]} rows
 * @returns {string}
 */
function feedCoverage(coverage, rows) {
  const slots = `slots ${figure(coverage.first_slot)} to ${figure(coverage.last_slot)}`;
  const rolledBack = rows.filter(({ standing }) => standing === 'rolled-back').length;
  const shown = rows.length - rolledBack;
  const total = Math.max(shown, coverage.matching);
  const parts = [total > 0 && `${shown} of ${counted(total, 'transaction')}`, rolledBack > 0 && `${rolledBack} rolled back`].filter(Boolean);
  const count = parts.length ? `Showing ${parts.join(' and ')} in ${slots}.` : `No transaction in ${slots} matches.`;
  const earlier = coverage.is_loading ? 'Earlier slots are being read.' : 'For earlier ones, search for a slot or an address.';
  return `${count} Votes are left out.${coverage.first_slot > 0 ? ` ${earlier}` : ''}`;
}

/** @param {Context} context @returns {Content} */
function recordedFeed({ past, moment }) {
  const blocks = past.blocks.between(0, moment.at).filter(({ last }) => last).slice(-RECORDED_BLOCKS_SHOWN).reverse();
  const rows = blocks.map(({ key, transactions, last }) => [slotLink(rpcSlot(key[0])), figure(transactions), last && signatureLink(last)]);
  return [
    remark('The live feed needs a running cluster. A recording keeps the recent failures and the last transaction of each block.'),
    rows.length ? table('Recent blocks with transactions', ['slot', 'transactions', 'the last one'], rows) : remark('All blocks so far contain only votes.'),
  ];
}

/** @param {Context} context @returns {Content[]} */
export function feedPage(context) {
  const { source, ui } = context;
  if (!source.isLive) return [pageTitle('Transactions'), card('Feed', recordedFeed(context))];
  const filter = { outcome: FEED_OUTCOMES.find((each) => each === ui.outcome), program: isAddress(ui.program) ? ui.program : undefined };
  const before = asPosition(ui.before);
  const query = queryOf({ ...filter, before, commitment: chosenCommitment(context), node: chosenNode(context)?.id });
  /** @type {Answer<List>[] | undefined} */
  const answers = ui.heldFeed ? [] : source.ask(`list/feed?${query}`);
  const list = ui.heldFeed ?? answers?.[0]?.facts;
  const place = { view: 'transaction', ...filter };
  const title = pageTitle('Transactions', transferButton(context), viewpointControls(context, place, true));
  const filters = feedFilters(context, filter, list);
  if (!list?.coverage) return [title, card('Feed', filters, silenceRemark(context, answers))];

  const { rows, older, coverage } = list;
  const isUnused = !rows.length && !coverage.programs.length && coverage.first_slot === 0;
  return [title, card('Feed',
    filters,
    rows.length > 0 && transactionTable(context, { caption: 'Transaction feed', rows, last: 'fee payer' }),
    isUnused && h('p', {}, 'No block has a transaction yet. To fund a wallet, search for its address.'),
    h('div', { class: 'row paging' },
      h('span', { id: 'coverage', class: 'grey' }, feedCoverage(coverage, rows)),
      before && h('a', { href: hrefOf(place) }, 'Newest'),
      older && h('a', { href: hrefOf({ ...place, before: older }) }, 'Older')))];
}
