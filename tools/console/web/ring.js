// Draws the nodes as arcs of a ring: as long as their capacity, filled by use, coloured by health, grouped by zone
// and machine.
import {html, nothing, svg} from './lib/lit-html.js';
import {byLocation, condition, fill, hasTotals, isDead, machines, nodesOf, sum} from './machines.js';
import {state} from './state.js';
import {counted, lastName, percent} from './text.js';

const INNER = 168, OUTER = 208, ZONE = 224, LABEL = 252, TURN = 2 * Math.PI;
const LABELS_MAX = 16, LABEL_LETTERS = 10, FLOWS_MAX = 20, CHUNKS_MAX = 200, LINKS_MAX = 48;

// Angles go clockwise from the top.
const at = (angle, radius) => [Math.sin(angle) * radius, -Math.cos(angle) * radius].map(one => Number(one.toFixed(1)));
const curve = (from, to, radius) =>
  `A${radius},${radius} 0 ${Number(Math.abs(to - from) > Math.PI)} ${Number(to > from)} ${at(to, radius)}`;
const line = (from, to, radius) => `M${at(from, radius)}${curve(from, to, radius)}`;
const sector = (from, to, outer = OUTER) => `${line(from, to, outer)}L${at(to, INNER)}${curve(to, from, INNER)}Z`;
// Where an arc is, from 0 to 1 of its length.
const along = (arc, share) => arc.from + (arc.to - arc.from) * share;

// Bends towards the centre, but leaves it free for text.
function chord(from, to, radius = INNER - 8) {
  const turn = ((to - from + 1.5 * TURN) % TURN) - Math.PI, depth = Math.max(104, radius - 20 - 24 * Math.abs(turn));
  // With control points this far out, the middle of the curve is at `depth`.
  const handle = (depth - 0.25 * radius * Math.cos(turn / 2)) / (0.75 * Math.cos(0.24 * turn));
  return `M${at(from, radius)}C${at(from + 0.26 * turn, handle)} ${at(to - 0.26 * turn, handle)} ${at(to, radius)}`;
}

// The arcs by node id. `parts` are the machines, or the nodes of the only one, sorted by zone.
function layOut(parts) {
  const nodes = parts.flatMap(nodesOf), total = sum(parts, part => part.capacity) || 1;
  const gap = Math.min(0.075, 1.2 / parts.length), seam = Math.min(0.014, 0.9 / nodes.length);
  // A small node must stay large enough to be selected.
  const weight = node => Math.max(node.capacity / total, 0.15 / nodes.length);
  const room = (TURN - gap * parts.length - seam * (nodes.length - parts.length)) / sum(nodes, weight);
  let angle = -gap / 2;
  return new Map(parts.flatMap(part => nodesOf(part).map((node, index) => {
    const from = angle + (index ? seam : gap);
    angle = from + weight(node) * room;
    return [node.id, {node, from, to: angle}];
  })));
}

function zones(arcs) {
  const spans = new Map();
  for (const {node, from, to} of arcs.values()) spans.set(node.zone, [spans.get(node.zone)?.[0] ?? from, to]);
  spans.delete('');
  return [...spans].map(([zone, [from, to]], index) => {
    const middle = (from + to) / 2, lower = Math.cos(middle) < 0, room = (4 * zone.length + 8) / ZONE;
    if (2 * room > to - from) return svg`<path class="zone" d=${line(from, to, ZONE)}/>`;
    return svg`<path class="zone" d=${line(from, middle - room, ZONE) + line(middle + room, to, ZONE)}/>
      <path id="zone-${index}" fill="none" d=${lower ? line(to, from, ZONE) : line(from, to, ZONE)}/>
      <text class="zone-name" dy="4"><textPath href="#zone-${index}" startOffset="50%">${zone}</textPath></text>`;
  });
}

function heldBy(part, copies) {
  const held = nodesOf(part).flatMap(node => copies.get(node.id) ?? []), shards = held.filter(one => one.shard).length;
  if (!shards) return counted(held.length, 'copy', 'copies');
  return counted(held.length, shards === held.length ? 'shard' : 'piece');
}

// The holders of copies come first.
const piecesOf = ({holders, copies = holders.length}) => holders.map((id, index) => ({id, shard: index >= copies}));

function label(part, angle, copies) {
  const {level, word} = condition(part), [x, y] = at(angle, LABEL + 26 * Math.abs(Math.sin(angle)));
  const detail = copies ? heldBy(part, copies)
    : level === 'good' && hasTotals(part) ? `${percent(fill(part))} full` : word;
  // Host names usually differ at the end of their first part.
  const name = part.nodes ? part.name.replace(/\.\D.*/, '') : lastName(part.name);
  const short = name.length > LABEL_LETTERS ? `${name.slice(0, 3)}…${name.slice(4 - LABEL_LETTERS)}` : name;
  return svg`<text class="label" x=${x} y=${y - 3}>${short}</text>
    <text class="detail" x=${x} y=${y + 13}>${detail}</text>`;
}

// The rim that joins the arcs of a machine, and its label.
function outline(part, arcs, {select, copies, labels}) {
  const nodes = nodesOf(part), {from} = arcs.get(nodes[0].id), {to} = arcs.get(nodes.at(-1).id);
  const choose = select && !nodes.some(node => node.planned) ? () => select(nodes.length > 1 ? part : nodes[0]) : null;
  return svg`<g class="outline ${condition(part).level}" @click=${choose}><title>${part.name}</title>
    ${copies ? nothing : svg`<path class="rim" d=${line(from, to, OUTER + 4)}/>`}
    ${labels ? label(part, (from + to) / 2, copies) : nothing}</g>`;
}

function nodeArc(arc, {selected, select, copies, dense}) {
  const {node, from, to} = arc, {level, word} = condition(node), share = Math.min(fill(node), 1);
  // Narrow arcs fill from the inside.
  const used = dense ? sector(from, to, INNER + (OUTER - INNER) * share) : sector(from, along(arc, share));
  const faded = copies ? !copies.has(node.id) : selected.length && !selected.includes(node);
  const marks = `${faded ? 'faded' : ''} ${node.planned || isDead(node) ? 'absent' : ''}`;
  // The list of nodes has the same for keyboards and screen readers.
  return svg`<g class="arc ${level} ${marks}" @click=${select && !node.planned ? () => select(node) : null}>
    <title>${node.name}: ${word}${hasTotals(node) ? `, ${percent(fill(node))} full` : ''}</title>
    <path class="track" d=${sector(from, to)}/>
    ${share > 0 && !copies ? svg`<path class="used" d=${used}/>` : nothing}
  </g>`;
}

// Nodes do not report single transfers. Chunks travel to the nodes whose data grows, from those that can be sources.
function traffic(arcs) {
  const {repair, rebalance} = state.overview.status, all = [...arcs.values()].filter(arc => arc.node.responds);
  const fastest = Math.max(...state.growth.values());
  const growing = all.filter(arc => state.growth.get(arc.node.id) > fastest / 4);
  const kind = repair?.left && repair.rate_bytes ? 'repair'
    : rebalance?.left && rebalance.rate_bytes ? 'move' : 'store';
  if (kind === 'store')
    return growing.slice(0, FLOWS_MAX).map(arc => ({kind, path:
      `M${at(along(arc, 0.5) - 1.1, 104)}Q${at(along(arc, 0.5) - 0.3, 124)} ${at(along(arc, 0.5), INNER - 8)}`}));
  const draining = all.filter(arc => arc.node.state === 'draining');
  const sources = kind === 'move' && draining.length ? draining : all;
  const targets = growing.length ? growing : all.filter(arc => arc.node.state === 'active');
  const each = Math.min(sources.length, Math.ceil(8 / Math.max(targets.length, 1)));
  return targets.slice(0, FLOWS_MAX).flatMap((target, index) => Array.from({length: each}, (_, step) => {
    const source = sources[(index + step + 1) % sources.length], shift = 0.3 * step / each;
    return source !== target && {kind, path: chord(along(source, 0.8 - shift), along(target, 0.2 + shift))};
  })).filter(Boolean).slice(0, FLOWS_MAX);
}

const flow = ({kind, path, width = 1}) =>
  svg`<g class="flow ${kind}"><path class="way" stroke-width=${width} d=${path}/><path class="dots" d=${path}/></g>`;

function plannedMoves(arcs, moves) {
  const most = Math.max(...moves.map(move => move.bytes), 1), all = [...arcs.values()];
  const span = name => {
    const own = all.filter(({node}) => (name ? [node.name, node.machine].includes(name) : node.planned));
    return own.length && {from: own[0].from, to: own.at(-1).to};
  };
  return moves.slice(0, FLOWS_MAX).map((move, index, shown) => {
    const from = span(move.from), to = span(move.to);
    const share = 0.2 + 0.6 * (index + 0.5) / shown.length;
    return from && to &&
      {kind: 'move', width: 2 + 9 * move.bytes / most, path: chord(along(from, share), along(to, 1 - share))};
  }).filter(Boolean);
}

// A dot for each copy and a hollow one for each shard, at a place that follows from the chunk's id, joined by lines.
function chunkDots(arcs, chunks) {
  return chunks.slice(0, CHUNKS_MAX).map((extent, index) => {
    const digits = from => parseInt(extent.chunk.slice(from, from + 4), 16) / 65536;
    const dots = piecesOf(extent).filter(({id}) => arcs.has(id))
      .map(({id, shard}) => ({shard, angle: along(arcs.get(id), 0.06 + 0.88 * digits(0))}));
    const angles = dots.map(dot => dot.angle).sort();
    const radius = INNER + 8 + (OUTER - INNER - 16) * digits(4);
    const links = index < LINKS_MAX && angles.length > 1 ? angles.map((angle, one) =>
      `M${at(angle, INNER - 4)}Q0,0 ${at(angles[(one + 1) % angles.length], INNER - 4)}`).join('') : '';
    return svg`<path class="link" d=${links}/>${dots.map(({angle, shard}) => {
      const [x, y] = at(angle, radius);
      return svg`<circle class="chunk ${shard ? 'shard' : ''}" cx=${x} cy=${y}
        r=${chunks.length > 60 ? 3 : chunks.length > 3 ? 5.5 : 9}/>`;
    })}`;
  });
}

// `centre`: a template. `chunks`: of a file, as `vortex where` has them. `preview`: its `moves` between names, and
// `planned`, the new nodes.
export function ringView({description, centre, selected, select, chunks, preview}) {
  const nodes = state.overview.nodes.concat(preview?.planned ?? []);
  const all = machines(nodes).sort(byLocation), parts = all.length > 1 ? all : nodes;
  const arcs = layOut(parts), copies = chunks && new Map();
  for (const piece of chunks?.flatMap(piecesOf) ?? []) {
    if (!copies.has(piece.id)) copies.set(piece.id, []);
    copies.get(piece.id).push(piece);
  }
  const labels = parts.length <= LABELS_MAX, dense = !labels || parts.length < nodes.length;
  const chosen = nodes.filter(node => [node.id, node.machine].includes(selected));
  const options = {selected: chosen, select, copies, labels, dense};
  const flows = preview ? plannedMoves(arcs, preview.moves) : chunks || state.failure ? [] : traffic(arcs);
  return html`<div class="ring ${dense ? 'dense' : ''}">
    <svg viewBox="-322 -276 644 552" role="img" aria-label=${description}>
      <circle class="dial" r=${INNER - 16} pathLength="120"/>
      ${zones(arcs)}${flows.map(flow)}${[...arcs.values()].map(arc => nodeArc(arc, options))}
      ${parts.map(part => outline(part, arcs, options))}
      ${chunks ? chunkDots(arcs, chunks) : nothing}
    </svg>
    <div class="centre">${centre}</div>
  </div>`;
}
