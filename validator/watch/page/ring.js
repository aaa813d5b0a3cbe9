// Nodes in a ring, with an arrow for each direction of a link.

/** `arrow(from, to)` gives the `kind` of a link's arrow and what a click does, or nothing if there is no arrow. */
function ringPicture(about, { moment, nodes, width }, arrow) {
  const size = Math.min(width, 400);
  const place = (node) => {
    const angle = (2 * Math.PI * nodes.indexOf(node)) / nodes.length;
    return [Math.sin(angle), -Math.cos(angle)].map((part) => size / 2 + part * (size / 2 - 40));
  };
  const links = nodes.flatMap((from) => nodes.flatMap((to) => {
    const drawn = from !== to && arrow(from, to);
    if (!drawn) return [];
    const [[x, y], [toX, toY]] = [place(from), place(to)];
    const length = Math.hypot(toX - x, toY - y);
    const [dx, dy] = [(toX - x) / length, (toY - y) / length];
    const at = (along, aside = 6) => [x + dx * along - dy * aside, y + dy * along + dx * aside];
    return [{ ...drawn, at, end: length - 34 }];
  }));
  const target = ({ at, end, onclick, isChosen }) =>
    onclick && h('path', { d: `M${at(34, 12)}L${at(end, 12)}`, class: isChosen ? 'target chosen' : 'target', onclick });
  const shaft = ({ at, end, kind }) => h('g', { class: kind, 'pointer-events': 'none' },
    line([at(34), at(end - 8)], 'line'), line([at(end), at(end - 10, 1), at(end - 10, 11)]));
  const disc = (node) => {
    const [[cx, cy], halted] = [place(node), moment.halted(node)];
    return h('g', { class: halted ? 'grey' : node.colour },
      h('circle', { cx, cy, r: 30, class: halted ? 'hollow dashed' : '' }),
      label(cx, cy - 6, node.name, halted ? 'middle' : 'middle inverse'),
      label(cx, cy + 9, halted ?? `${figure(node.share)} %`, halted ? 'middle small' : 'middle small inverse'));
  };
  const height = Math.max(0, ...nodes.map((node) => place(node)[1])) + 40;
  return picture(about, size, height, [links.map(target), links.map(shaft), nodes.map(disc)].map((parts) => h('g', {}, parts)));
}
