// The lists on an address's page: its tokens, holders or accounts, its IDL, and its transactions.

import { figure, h, remark, table } from '../elements.js';
import { addressLink, asPosition, hrefOf, queryOf } from './links.js';
import { transactionTable } from './rows.js';
import { counted, sol, unbroken } from './values.js';
import { card, chosenCommitment, chosenNode, silenceRemark } from './viewpoint.js';
/** @import { Answer, Content, Context, Holdings, IdlOutline, List } from './types.js' */

/**
 * @param {Context} context
 * @param {string} address
 * @param {{ node: number, isMint: boolean }} subject
 * @returns {Content}
 */
export function holdingsCard(context, address, { node, isMint }) {
  /** @type {Answer<Holdings>[] | undefined} */
  const answers = context.source.ask(`explore/holdings/${address}?${queryOf({ node, commitment: chosenCommitment(context) })}`);
  const { owned, token_accounts: tokens = [], count = 0, is_partial: isPartial = false } = answers?.[0]?.facts ?? {};
  if (!count && !isPartial) return undefined;
  const caption = owned ? 'Accounts that it owns' : isMint ? 'Largest holders' : 'Tokens';
  const heads = owned ? ['account', 'type', 'bytes', 'balance'] : [isMint ? 'owner' : 'mint', 'token account', 'amount'];
  const rows = owned
    ? owned.map((account) => [addressLink(account.address), account.decoded?.name ?? '', unbroken(figure(account.space)), unbroken(sol(account.lamports))])
    : tokens.map((token) =>
      [addressLink(isMint ? token.owner : token.mint), addressLink(token.address), unbroken(token.tokens ?? `${token.amount} base units`)]);
  const partial = isPartial ? ' There may be more: a node reads at most 20,000 accounts of a program for this list.' : '';
  return h('div', { class: 'card' },
    table(caption, heads, rows),
    (isPartial || rows.length < count) && remark(`Showing ${rows.length} of ${counted(count, 'account')}.${partial}`));
}

/** @param {IdlOutline} idl @returns {Content} */
export function idlCard({ instructions, errors }) {
  const instructionRows = instructions.map((each) => [each.name, each.arguments.join(', '), each.accounts.join(', ')]);
  const errorRows = errors.map(({ code, name, msg }) => [`${code} (0x${code.toString(16)})`, name, msg ?? '']);
  return card('IDL',
    table('Instructions in its IDL', ['name', 'arguments', 'accounts'], instructionRows),
    errors.length > 0 && table('Errors in its IDL', ['code', 'name', 'message'], errorRows));
}

/** @param {Context} context @param {string} address @param {boolean} isProgram @returns {Content} */
export function historyCard(context, address, isProgram) {
  const { source, ui } = context;
  const before = asPosition(ui.before);
  const query = queryOf({ before, commitment: chosenCommitment(context), node: chosenNode(context)?.id });
  /** @type {Answer<List>[] | undefined} */
  const answers = source.ask(`list/history/${address}?${query}`);
  const title = h('h3', {}, 'Transactions');
  if (!answers?.length) return card('Transactions', title, silenceRemark(context, answers));
  const { rows, older } = answers[0].facts;
  const place = { view: 'account', address };
  return card('Transactions',
    title,
    rows.length
      ? transactionTable(context, { caption: 'The account’s transactions', rows, last: isProgram ? 'fee payer' : 'SOL change' })
      : remark(before ? 'There are no older transactions on this page.' : 'No transaction in the ledger names this address.'),
    h('div', { class: 'row paging' },
      h('span', {}),
      isProgram && h('a', { href: hrefOf({ view: 'transaction', program: address }) }, 'Filter the feed by this program'),
      before && h('a', { href: hrefOf(place) }, 'Newest'),
      older && h('a', { href: hrefOf({ ...place, before: older }) }, 'Older')));
}
