// Nodes in a ring, with an arrow for each direction of a link.

/** `arrow(from, to)` gives the `kind` of a link's arrow, the `marks` along it and what a click does, or nothing. */
function ringPicture(about, { moment, nodes, width }, arrow) {
  const size = Math.min(width, Math.max(400, Math.min(800, 48 * nodes.length)));
  // In a crowded ring, the discs shrink and show only the node's number.
  const radius = Math.min(30, (1.2 * (size - 80)) / nodes.length);
  const gap = radius + 4;
  const margin = moment.network.locations ? 50 : 40;
  const place = (node) => {
    const angle = (2 * Math.PI * nodes.indexOf(node)) / nodes.length;
    return [Math.sin(angle), -Math.cos(angle)].map((part) => size / 2 + part * (size / 2 - margin));
  };
  const links = nodes.flatMap((from) => nodes.flatMap((to) => {
    const drawn = from !== to && arrow(from, to);
    if (!drawn) return [];
    const [[x, y], [toX, toY]] = [place(from), place(to)];
    const length = Math.hypot(toX - x, toY - y);
    const [dx, dy] = [(toX - x) / length, (toY - y) / length];
    const at = (along, aside = radius / 5) => [x + dx * along - dy * aside, y + dy * along + dx * aside];
    return [{ ...drawn, from, at, end: length - gap }];
  }));
  const target = ({ at, end, onclick, isChosen }) =>
    onclick && h('path', { d: `M${at(gap, 12)}L${at(end, 12)}`, class: isChosen ? 'target chosen' : 'target', onclick });
  const shaft = ({ at, end, kind }) => kind && h('g', { class: kind, 'pointer-events': 'none' },
    line([at(gap), at(end - radius / 4)], nodes.length > NODES_SHOWN ? 'line thin' : 'line'),
    line([at(end), at(end - radius / 3, radius / 30), at(end - radius / 3, (11 * radius) / 30)]));
  const marked = ({ from, at, end, marks = [] }) => marks.map((mark, index) =>
    mark && h('g', { class: `mark ${from.colour}` }, mark(at(gap + ((end - gap) * (index + 0.6)) / (marks.length + 1)))));
  // A region's name goes on the outer side of its disc, where no arrow runs.
  const isBelow = (node) => place(node)[1] > size / 2;
  const disc = (node) => {
    const [[cx, cy], halted] = [place(node), moment.halted(node)];
    const region = moment.location(node)?.region;
    const text = halted ? 'middle' : 'middle inverse';
    return h('g', { class: halted ? 'grey' : node.colour },
      h('circle', { cx, cy, r: radius, class: halted ? 'hollow dashed' : '' }),
      region && radius >= 28 && label(cx, cy + (isBelow(node) ? radius + 9 : -radius - 9), region, 'middle small'),
      radius < 28
        ? [h('title', {}, region ? `${node.name} in ${region}` : node.name), radius > 7 && label(cx, cy, node.short, `${text} small`)]
        : [label(cx, cy - 6, node.name, text), label(cx, cy + 9, halted ?? `${figure(node.share)} %`, `${text} small`)]);
  };
  const height = Math.max(0, ...nodes.map((node) => place(node)[1])) + margin;
  return picture(about, size, height, [links.map(target), links.map(shaft), links.map(marked), nodes.map(disc)].map((parts) => h('g', {}, parts)));
}
