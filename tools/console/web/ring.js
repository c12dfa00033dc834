// Draws the nodes as arcs of a ring: as long as their capacity, filled by use, coloured by health, grouped by zone.
import {html, nothing, svg} from './lib/lit-html.js';
import {state} from './state.js';
import {percent, shortId} from './text.js';

const INNER = 168, OUTER = 208, ZONE = 224, LABEL = 252, TURN = 2 * Math.PI;
const LABELS_MAX = 16, FLOWS_MAX = 20, CHUNKS_MAX = 200, LINKS_MAX = 48;

export const fill = node => (node.capacity ? node.used / node.capacity : 0);
// As the doctor sees it.
export const isFull = node => Boolean(node.disk_full) || fill(node) > 0.9;

// {level, word}
export function condition(node) {
  if (node.health === 'dead') return {level: 'critical', word: 'dead'};
  if (node.health === 'suspect' || !node.responds) return {level: 'warning', word: 'not responding'};
  if (node.state !== 'active') return {level: 'busy', word: node.state};
  return isFull(node) ? {level: 'warning', word: 'nearly full'} : {level: 'good', word: 'alive'};
}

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

// The arcs by node id. The nodes are sorted by zone.
function layOut(nodes) {
  const gap = Math.min(0.075, 1.2 / nodes.length), total = nodes.reduce((sum, node) => sum + node.capacity, 0) || 1;
  // A small node must stay large enough to be selected.
  const weight = node => Math.max(node.capacity / total, 0.15 / nodes.length);
  const room = (TURN - gap * nodes.length) / nodes.reduce((sum, node) => sum + weight(node), 0);
  let angle = gap / 2;
  return new Map(nodes.map(node => {
    const arc = {node, from: angle, to: angle + weight(node) * room};
    angle = arc.to + gap;
    return [node.id, arc];
  }));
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

function label(arc, detail) {
  const angle = along(arc, 0.5), [x, y] = at(angle, LABEL + 26 * Math.abs(Math.sin(angle)));
  return svg`<text class="label" x=${x} y=${y - 3}>${arc.node.name ?? shortId(arc.node.id)}</text>
    <text class="detail" x=${x} y=${y + 13}>${detail}</text>`;
}

function nodeArc(arc, {selected, select, copies, labels}) {
  const {node, from, to} = arc, {level, word} = node.planned ? {level: 'busy', word: 'planned'} : condition(node);
  const share = Math.min(fill(node), 1), count = copies?.get(node.id) ?? 0;
  const usual = level === 'critical' || node.chunks === undefined ? word : `${percent(fill(node))} full`;
  // Narrow arcs fill from the inside.
  const used = labels ? sector(from, along(arc, share)) : sector(from, to, INNER + (OUTER - INNER) * share);
  const faded = copies ? !count : selected && selected !== node.id;
  const marks = `${faded ? 'faded' : ''} ${node.planned || level === 'critical' ? 'absent' : ''}`;
  // The list of nodes has the same for keyboards and screen readers.
  return svg`<g class="arc ${level} ${marks}" @click=${select && !node.planned ? () => select(node.id) : null}>
    <title>${node.address ?? ''} ${word}</title>
    <path class="track" d=${sector(from, to)}/>
    ${copies ? nothing : svg`<path class="rim" d=${line(from, to, OUTER + 2)}/>`}
    ${share > 0 && !copies ? svg`<path class="used" d=${used}/>` : nothing}
    ${labels ? label(arc, copies ? `${count} ${count === 1 ? 'copy' : 'copies'}` : usual) : nothing}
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
  const most = Math.max(...moves.map(move => move.bytes), 1), newcomer = arcs.get('planned');
  return moves.slice(0, FLOWS_MAX).map((move, index, shown) => {
    const from = arcs.get(move.from) ?? newcomer, to = arcs.get(move.to) ?? newcomer;
    const share = 0.2 + 0.6 * (index + 0.5) / shown.length;
    return from && to &&
      {kind: 'move', width: 2 + 9 * move.bytes / most, path: chord(along(from, share), along(to, 1 - share))};
  }).filter(Boolean);
}

// A dot for each copy, at a place that follows from the chunk's id, and lines between the copies of a chunk.
function chunkDots(arcs, chunks) {
  return chunks.slice(0, CHUNKS_MAX).map(({chunk, holders}, index) => {
    const digits = from => parseInt(chunk.slice(from, from + 4), 16) / 65536;
    const angles = holders.filter(id => arcs.has(id)).map(id => along(arcs.get(id), 0.06 + 0.88 * digits(0))).sort();
    const radius = INNER + 8 + (OUTER - INNER - 16) * digits(4);
    const links = index < LINKS_MAX && angles.length > 1 ? angles.map((angle, one) =>
      `M${at(angle, INNER - 4)}Q0,0 ${at(angles[(one + 1) % angles.length], INNER - 4)}`).join('') : '';
    return svg`<path class="link" d=${links}/>${angles.map(angle => {
      const [x, y] = at(angle, radius);
      return svg`<circle class="chunk" cx=${x} cy=${y} r=${chunks.length > 60 ? 3 : chunks.length > 3 ? 5.5 : 9}/>`;
    })}`;
  });
}

// `centre`: a template. `chunks`: of a file, as `vortex where` has them. `preview`: as of `vortex ring --with`, and
// `planned`, the new node.
export function ringView({description, centre, selected, select, chunks, preview}) {
  const nodes = [...state.overview.nodes];
  if (preview?.planned) {
    const after = nodes.findLastIndex(node => node.zone === preview.planned.zone) + 1;
    nodes.splice(after || nodes.length, 0,
      {...preview.planned, id: 'planned', name: 'new node', planned: true, used: 0});
  }
  const arcs = layOut(nodes), copies = chunks && new Map();
  for (const id of chunks?.flatMap(chunk => chunk.holders) ?? []) copies.set(id, (copies.get(id) ?? 0) + 1);
  const options = {selected: arcs.has(selected) && selected, select, copies, labels: nodes.length <= LABELS_MAX};
  const flows = preview ? plannedMoves(arcs, preview.moves) : chunks || state.failure ? [] : traffic(arcs);
  return html`<div class="ring ${options.labels ? '' : 'dense'}">
    <svg viewBox="-322 -276 644 552" role="img" aria-label=${description}>
      <circle class="dial" r=${INNER - 16} pathLength="120"/>
      ${zones(arcs)}${flows.map(flow)}${[...arcs.values()].map(arc => nodeArc(arc, options))}
      ${chunks ? chunkDots(arcs, chunks) : nothing}
    </svg>
    <div class="centre">${centre}</div>
  </div>`;
}
