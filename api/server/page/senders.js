// What became of each sender's transactions, for the Gulf Stream tab.

import { figure, h, remark, table, withCommands } from './elements.js';
import { abbreviated, isAddress, shortAddressLink } from './explorer/links.js';
/** @import { Answer, Content, Context, SenderReport } from './explorer/types.js' */

/** @param {Context} context @param {SenderReport} report @returns {Content} */
function senderTable({ past }, { by, rows }) {
  const leaderName = (/** @type {string} */ leader) => past.nodes.find(({ identity }) => identity === leader)?.name ?? abbreviated(leader);
  const cells = rows.map(({ address, received, landed, pending, latency_slots: latency, losses }) => [
    isAddress(address) ? shortAddressLink(address) : address,
    ...[received, landed, pending].map((count) => figure(count)),
    latency ? `${latency.p50} / ${latency.p90}` : '',
    losses.map(({ reason, leader, transactions, winning_price: price }) =>
      h('div', {}, `${figure(transactions)} ${reason} at ${leaderName(leader)}${price === null ? '' : `; ${figure(price)} µlamports would have won`}`)),
  ]);
  return table(`Transactions by ${by}`, [by, 'received', 'landed', 'pending', 'slots to land, p50 / p90', 'lost'], cells);
}

/** @param {Context} context @returns {Content} */
export function senderTables(context) {
  const { source, moment } = context;
  if (!source.isLive) return remark(withCommands('A saved file has no report on the senders. `sundog gulfstream --json` saves one.'));
  if (!moment.isLatest) return remark('The report on the senders is only available for the present.');

  const reports = ['senders', 'payers'].flatMap((path) => {
    /** @type {Answer<SenderReport>[]} */
    const answers = source.ask(path) ?? [];
    return answers.map(({ facts }) => facts).filter(({ rows }) => rows.length);
  });
  const since = reports[0]?.first_slot ?? null;
  return [
    reports.map((report) => senderTable(context, report)),
    since !== null && remark(withCommands(`These transactions arrived from slot ${since} on. \`sundog gulfstream\` goes further back.`)),
  ];
}
