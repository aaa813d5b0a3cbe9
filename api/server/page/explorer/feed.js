// The live feed of transactions other than votes.

import { button, figure, h, remark, table } from '../elements.js';
import { rpcSlot } from '../numbering.js';
import { transferButton } from '../transfer.js';
import { abbreviated, hrefOf, isAddress, knownName, queryOf, signatureLink, slotLink } from './links.js';
import { PAGE_ROWS, mergedRows, transactionTable, withoutRetries } from './rows.js';
import { counted } from './values.js';
import { card, chosenCommitment, chosenNode, dropdown, pageTitle, silenceRemark, viewpointControls } from './viewpoint.js';
/** @import { Answer, Content, Context, Feed } from './types.js' */
/** @import { MergedRow } from './rows.js' */
/** @typedef {{ outcome?: string, program?: string }} FeedFilter */

const FEED_OUTCOMES = ['succeeded', 'failed', 'rolled-back'];
const RECORDED_BLOCKS_SHOWN = 25;

/**
 * @param {Context} context
 * @param {FeedFilter} filter
 * @param {Answer<Feed>[]} answers
 * @returns {Content}
 */
function feedFilters({ ui, set, open }, filter, answers) {
  const outcomeButton = (/** @type {string | undefined} */ outcome) => {
    const choose = () => open({ view: 'transaction', ...filter, outcome });
    return button(outcome?.replace('-', ' ') ?? 'all', choose, { 'aria-pressed': String(outcome === filter.outcome) });
  };
  const calls = answers.flatMap(({ facts }) => facts.rows ?? []).flatMap(({ explanation }) => explanation.instructions);
  const nameOf = (/** @type {string} */ address) => {
    const name = calls.find(({ program }) => program === address)?.program_name;
    return knownName(address) ?? (name ? `${abbreviated(address)} ${name}` : abbreviated(address));
  };
  // The order is fixed, so that an open list does not move as programs get busier.
  const programs = [...new Set([...answers.flatMap(({ facts }) => facts.programs), ...(filter.program ? [filter.program] : [])])].sort();
  /** @type {[string, string][]} */
  const options = programs.map((address) => [address, nameOf(address)]);
  return h('div', { class: 'row' },
    h('div', { class: 'segments', role: 'group', 'aria-label': 'Outcome' }, [undefined, ...FEED_OUTCOMES].map(outcomeButton)),
    dropdown('Program', [['', 'all'], ...options], filter.program ?? '', (program) => open({ view: 'transaction', ...filter, program })),
    button(ui.heldFeed ? 'Resume feed' : 'Pause feed', () => set({ heldFeed: ui.heldFeed ? undefined : answers })),
    button('Rejected and dropped ↓', () => document.querySelector('[aria-label=Failures]')?.scrollIntoView(), { class: 'link to-failures' }));
}

/**
 * Says what the list leaves out. The figures are those of the node that lists the most.
 * @param {Answer<Feed>[]} answers
 * @param {MergedRow[]} rows
 * @returns {string}
 */
function feedCoverage(answers, rows) {
  const shown = withoutRetries(rows).length;
  const [{ facts }] = answers.toSorted((one, other) => other.facts.matching - one.facts.matching);
  const slots = `slots ${figure(facts.first_slot)} to ${figure(facts.last_slot)}`;
  const total = Math.max(shown, facts.matching);
  const count = total ? `Showing ${shown} of ${counted(total, 'transaction')} in ${slots}.` : `No transaction in ${slots} matches.`;
  const earlier = facts.is_loading ? 'Earlier slots are being read.' : 'For earlier ones, search for a slot or an address.';
  const retries = shown < rows.length ? ' The total counts a transaction once for each block that it was in.' : '';
  return `${count}${retries} Votes are left out.${facts.first_slot > 0 ? ` ${earlier}` : ''}`;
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
  if (!source.isLive) return [pageTitle('Transactions', undefined, undefined), card('Feed', recordedFeed(context))];
  const filter = { outcome: FEED_OUTCOMES.find((each) => each === ui.outcome), program: isAddress(ui.program) ? ui.program : undefined };
  const before = ui.before?.match(/^\d{1,15}\.\d{1,9}$/)?.[0];
  const query = queryOf({ ...filter, before, commitment: chosenCommitment(context), node: chosenNode(context)?.id });
  /** @type {Answer<Feed>[] | undefined} */
  const answers = ui.heldFeed ?? source.ask(`explore/feed?${query}`);
  const place = { view: 'transaction', ...filter };
  const title = pageTitle('Transactions', undefined, [transferButton(context), viewpointControls(context, place, true)]);
  const filters = feedFilters(context, filter, answers ?? []);
  if (!answers?.length) return [title, card('Feed', filters, silenceRemark(context, answers))];
  const merged = mergedRows(answers);
  const rows = merged.slice(0, PAGE_ROWS);
  const last = rows.at(-1);
  const hasOlder = merged.length > rows.length || answers.some(({ facts }) => facts.older > 0);
  const isUnused = answers.every(({ facts }) => !facts.programs.length && !facts.is_loading);
  return [title, card('Feed',
    filters,
    rows.length > 0 && transactionTable(context, { caption: 'Transaction feed', rows, answers, last: 'fee payer' }),
    isUnused && h('p', {}, 'Nothing has been sent yet. To fund a wallet, search for its address.'),
    h('div', { class: 'row paging' },
      h('span', { id: 'coverage', class: 'grey' }, feedCoverage(answers, rows)),
      before && h('a', { href: hrefOf(place) }, 'Newest'),
      hasOlder && last && h('a', { href: hrefOf({ ...place, before: `${last.slot}.${last.index}` }) }, 'Older')))];
}
