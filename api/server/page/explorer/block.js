// A block's page.

import { badge, figure, h, remark, table } from '../elements.js';
import { rpcSlot } from '../numbering.js';
import { lostForkCard } from './fork.js';
import { addressLink, hrefOf, isSlot, queryOf, shortAddressLink, signatureLink, slotLink } from './links.js';
import { PAGE_ROWS, STANDING_NAMES, standingRank, transactionTable } from './rows.js';
import { counted, factList, sol, statList, unbroken } from './values.js';
import { COMMITMENTS, card, chosenAnswers, comparison, pageTitle, prevailing, reaches, silenceRemark, viewpointControls } from './viewpoint.js';
/** @import { Answer, Block, Content, Context, SlotFacts, Standing } from './types.js' */

/** @type {Record<NonNullable<SlotFacts['absence']>, [string, string]>} A label and a sentence. */
const ABSENCES = {
  dead: ['invalid', 'The block of this slot failed verification or replay.'],
  purged: ['not stored', 'This slot is older than the ledger.'],
  skipped: ['skipped', 'This slot was skipped: the confirmed fork has no block in it.'],
  incomplete: ['incomplete', 'The block of this slot has not been received and executed in full.'],
  future: ['in the future', 'This slot has not begun yet.'],
  missing: ['not received', 'No block has arrived for this slot.'],
};

/** @param {Context} context @param {number} slot @param {Answer<SlotFacts>[]} answers @returns {Content} */
function blockComparison(context, slot, answers) {
  const cellsOf = (/** @type {SlotFacts} */ { block, standing, absence = 'missing' }) => COMMITMENTS.map((level) => {
    if (block && reaches(standing, level)) {
      return { key: block.bank_hash, content: [h('span', { class: 'good' }, '✓ hash '), h('code', { title: 'bank hash' }, block.bank_hash.slice(0, 6))] };
    }
    const why = standing ? STANDING_NAMES[standing] : ABSENCES[absence][0];
    const words = level === 'processed' ? why : 'not found';
    return { key: words, content: h('span', { class: 'grey' }, words) };
  });
  return comparison(context, { place: { view: 'block', slot }, heads: COMMITMENTS, answers, cellsOf });
}

/** @param {Context} context @param {Answer<SlotFacts>} answer @returns {Content} */
function blockOverview({ past }, { node, facts }) {
  const { slot, block, standing, leader, absence = 'missing', ledger_slot: inLedger, namesake_slot: namesake } = facts;
  const state = standing ? badge(STANDING_NAMES[standing], reaches(standing, 'confirmed') ? 'good' : 'warn') : badge(ABSENCES[absence][0], 'grey');
  return card('Overview',
    h('div', { class: 'row' }, h('h3', {}, 'Overview'), state, h('span', { class: 'grey' }, `on ${past.node(node).name}`)),
    block
      ? statList({
        transactions: figure(block.transactions), failed: figure(block.failed), votes: block.votes ? figure(block.votes) : undefined,
        fees: sol(block.fees), 'compute units': figure(BigInt(block.compute_units)),
      })
      : h('p', {}, ABSENCES[absence][1]),
    factList([
      ['ledger slot', inLedger !== null && inLedger !== slot && `${inLedger}, as the logs count it`],
      ['leader', leader && shortAddressLink(leader)],
      ['parent', block && slot > 0 && slotLink(block.parent)],
      ['time', block && new Date(block.time * 1000).toLocaleString()],
      ['block height', block && figure(block.height)],
      ['blockhash', block && h('code', {}, block.blockhash)],
      ['bank hash', block && h('code', {}, block.bank_hash)],
      ['shreds', block && slot > 0 && h('a', { href: hrefOf({ view: 'turbine', slot }) }, 'their paths through Turbine')],
    ]),
    namesake !== null && remark([`After time travel, the logs use the number ${slot} for another block: slot `, slotLink(namesake), '.']));
}

/**
 * @param {Context} context
 * @param {{ slot: number, skip: number, votes: string | undefined }} page
 * @param {Answer<SlotFacts>} answer
 * @param {Block} block
 * @returns {Content}
 */
function blockTransactions(context, { slot, skip, votes }, answer, block) {
  const rows = answer.facts.rows ?? [];
  const total = block.transactions + (votes ? block.votes : 0);
  const link = (/** @type {string} */ words, /** @type {object} */ changes) =>
    h('a', { href: hrefOf({ view: 'block', slot, votes, ...changes }) }, words);
  const shown = rows.length ? `Showing ${skip + 1} to ${skip + rows.length} of ${figure(total)}.` : 'There are none to show.';
  return card('Transactions',
    h('h3', {}, 'Transactions'),
    rows.length > 0 && transactionTable(context, { caption: 'The block’s transactions', rows, last: 'fee payer' }),
    h('div', { class: 'row paging' },
      h('span', { class: 'grey' }, shown),
      block.votes > 0 && (votes ? link('Hide votes', { votes: undefined }) : link(`Show ${counted(block.votes, 'vote')}`, { votes: 'true' })),
      skip > 0 && link('Previous', { skip: Math.max(0, skip - PAGE_ROWS) }),
      skip + rows.length < total && link('Next', { skip: skip + PAGE_ROWS })));
}

/**
 * The leader of an invalid block still has it, so any node's objection counts unless the block was confirmed.
 * @param {number} slot @param {Answer<SlotFacts>[]} answers @returns {Content}
 */
function invalidBanner(slot, answers) {
  const invalid = answers.find(({ facts }) => facts.invalid)?.facts.invalid;
  if (!invalid || answers.some(({ facts }) => !facts.invalid && reaches(facts.standing, 'confirmed'))) return undefined;
  return h('div', { id: 'invalid', class: 'banner bad' },
    h('h3', {}, `✕ This block is invalid: ${invalid.why}`),
    h('p', {}, h('a', { href: hrefOf({ view: 'poh', slot }) }, 'See its entries')));
}

/** @param {Block} block @param {Standing | undefined} standing @returns {Content} */
function blockRewards({ rewards, reward_count: count }, standing) {
  const rows = rewards.map(({ address, kind, lamports }) => [addressLink(address), kind, unbroken(sol(lamports))]);
  const name = standing === 'rolled-back' ? 'Rewards that were rolled back, and not paid' : 'Rewards';
  const caption = count > rewards.length ? `${name}, the first ${rewards.length} of ${figure(count)}` : name;
  return count > 0 && h('div', { class: 'card' }, table(caption, ['account', 'kind', 'amount'], rows));
}

/** @param {Context} context @param {number} slot @returns {Content} What the events of a recording say about a block. */
function recordedBlock({ past, moment }, slot) {
  const block = past.blocks.between(0, Infinity).findLast(({ key }) => rpcSlot(key[0]) === slot);
  return card('Overview',
    remark('A block’s hashes, its transactions and each node’s view need a running cluster. This is a recording.'),
    block ? factList([
      ['leader', moment.leader(block.key[0])?.name],
      ['parent', slotLink(rpcSlot(block.parent[0]))],
      ['transactions', figure(block.transactions)],
      ['the last one', block.last && signatureLink(block.last)],
      ['shreds', h('a', { href: hrefOf({ view: 'turbine', slot }) }, 'their paths through Turbine')],
    ]) : h('p', {}, 'The recording has no block in this slot.'));
}

/** @param {Context} context @returns {Content[]} */
export function blockPage(context) {
  const { source, ui } = context;
  if (!isSlot(ui.slot)) return [pageTitle('Block'), card('Overview', 'The slot must be a whole number, such as 40.')];
  const page = { skip: isSlot(ui.skip) ? Number(ui.skip) : 0, votes: ui.votes === 'true' ? 'true' : undefined };
  /** @type {Answer<SlotFacts>[] | undefined} */
  const answers = source.isLive ? source.ask(`explore/block/${ui.slot}?${queryOf(page)}`) : [];
  const slot = answers?.[0]?.facts.slot ?? Number(ui.slot);
  const title = pageTitle(`Block ${slot}`, [
    h('span', { class: 'subject row' }, slot > 0 && slotLink(slot - 1, '‹ previous slot'), slotLink(slot + 1, 'next slot ›')),
    source.isLive && viewpointControls(context, { view: 'block', slot }, false),
  ]);
  if (!source.isLive) return [title, recordedBlock(context, slot)];
  // Only a minority may have the block, and it is still the one that the reader is looking for.
  const chosen = chosenAnswers(context, answers ?? []);
  const best = Math.max(...chosen.map(({ facts }) => standingRank(facts.standing)));
  const answer = prevailing(context, chosen.filter(({ facts }) => standingRank(facts.standing) === best), ({ block }) => block?.bank_hash);
  const overview = answer ? blockOverview(context, answer) : card('Overview', silenceRemark(context, answers));
  const { block, fork } = answer?.facts ?? {};
  return [
    title,
    h('div', {}, invalidBanner(slot, chosen)),
    h('div', { class: 'columns' }, overview, h('div', {}, answers && blockComparison(context, slot, answers), fork && lostForkCard(context, fork))),
    answer && block && [blockTransactions(context, { slot, ...page }, answer, block), blockRewards(block, answer.facts.standing)],
  ];
}
