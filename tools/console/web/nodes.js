// The list of nodes, their details, and changes of the cluster with their previews.
import {get, post} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {condition, fill} from './ring.js';
import {focusOn, may, state, update} from './state.js';
import {counted, duration, number, percent, shortId, size} from './text.js';
import {complain, dialog, facts, icon, iconButton, meter, select, toast} from './widgets.js';

const NEGLIGIBLE = 0.01;  // of the largest move in a preview

export function selectNode(id) {
  update({node: state.node === id ? null : id, preview: null});
  queueMicrotask(() => document.querySelector('.nodes .open')?.scrollIntoView({block: 'nearest'}));
}

export const steer = (command, parameters) => post(command, parameters).catch(complain);

// The way around a guard is offered only after the cluster has refused, and said why.
function guarded({title, text, action, command, node, forced, done}) {
  let refused = false;
  dialog({
    title, action, danger: true,
    body: (redraw, failure) => {
      refused ||= failure?.code === 'precondition_failed';
      return html`<p>${text}</p>
        ${refused ? html`<label class="check"><input type="checkbox" name="force">${forced}</label>` : nothing}`;
    },
    async submit(data) {
      await post(command, {arg: node.id, force: data.has('force')});
      update({preview: null});
      toast(done, {level: 'good'});
    },
  });
}

export const evict = node => guarded({
  title: `Evict node ${shortId(node.id)}?`, action: 'Evict', command: 'evict', node,
  text: `The node at ${node.address} is removed permanently. It cannot return with its data.`,
  forced: 'Evict it anyway, and lose the data that only this node has',
  done: `Node ${shortId(node.id)} was evicted.`,
});

const drain = node => guarded({
  title: `Drain node ${shortId(node.id)}?`, action: 'Drain', command: 'drain', node,
  text: `All data moves off the node at ${node.address}, which keeps serving meanwhile. You can cancel this later.`,
  forced: 'Drain it anyway, and keep fewer copies',
  done: `Node ${shortId(node.id)} is draining.`,
});

async function showPreview(parameters, about) {
  const preview = await get('ring', parameters);
  const moves = preview.moves.filter(move => move.bytes >= preview.moves[0].bytes * NEGLIGIBLE);
  update({preview: {...preview, moves, ...about}});
  focusOn('#preview');
}

export const planNode = () => dialog({
  title: 'Preview a new node', action: 'Preview',
  body: () => html`<p>Shows how much data would move to it. Nothing is changed.</p>
    <div class="row"><label>Capacity<input name="amount" type="number" min="1" value="2" required></label>
      <label>Unit${select('unit', [['30', 'GiB'], ['40', 'TiB']], '40')}</label>
      <label>Zone<input name="zone" placeholder="optional"></label></div>`,
  submit(data) {
    const planned = {capacity: data.get('amount') * 2 ** data.get('unit'), zone: data.get('zone')};
    update({node: null});
    return showPreview({with: `${planned.capacity},${planned.zone}`}, {planned});
  },
});

function previewPanel({moves, warnings, moved, share, leaves, planned}) {
  const name = id => (state.overview.nodes.some(node => node.id === id) ? shortId(id) : 'new node');
  const title = leaves ? `If ${shortId(leaves.id)} is drained` : `If a node with ${size(planned.capacity)} joins`;
  return html`<header><h2 id="preview" tabindex="-1">${title}</h2>
      ${iconButton('close', 'Close the preview', () => update({preview: null}))}</header>
    <p>${moves.length ? `${size(moved)} would move, ${percent(share)} of all copies.` : 'No data would move.'}</p>
    ${warnings.map(warning => html`<p class="problem warning">${warning}</p>`)}
    <ul class="moves">${moves.slice(0, 8).map(move => html`
      <li><code>${name(move.from)} → ${name(move.to)}</code>
        ${meter(move.bytes / (moved || 1), 'busy')}${size(move.bytes)}</li>`)}
    </ul>
    ${may('a') ? html`<div class="row">${leaves
      ? html`<button class="primary" @click=${() => drain(leaves)}>Drain…</button>`
      : html`<a class="button primary" href="#/access">Create a join token</a>`}</div>` : nothing}`;
}

function actions(node) {
  const dead = node.health === 'dead', draining = node.state === 'draining';
  const preview = () => showPreview({without: node.id}, {leaves: node}).catch(complain);
  const undrain = () => steer('undrain', {arg: node.id});
  const drained = draining && !node.used && !node.partitions;
  return html`<div class="row">
    ${!dead && !draining && may('r') ? html`<button @click=${preview}>Preview draining</button>` : nothing}
    ${!dead && !draining && may('a') && !may('r')
      ? html`<button @click=${() => drain(node)}>Drain…</button>` : nothing}
    ${draining && may('a') ? html`<button @click=${undrain}>Cancel draining</button>` : nothing}
    ${(dead || drained) && may('a')
      ? html`<button class="danger" @click=${() => evict(node)}>Evict…</button>` : nothing}
  </div>`;
}

function details(node) {
  const totals = node.chunks !== undefined;
  return html`<div class="details">${facts([
    ['Capacity', size(node.capacity)],
    node.lost && ['Data', 'replicated elsewhere'],
    totals && ['Chunks', number(node.chunks)],
    totals && ['Free on disk', size(node.disk_available)],
    node.responds && ['Partitions', `${node.partitions}, leads ${node.leads}`],
    node.responds && ['Up for', duration(node.uptime_s)],
    node.responds && ['Version', node.version],
  ])}${actions(node)}</div>`;
}

function nodeRow(node) {
  const {level, word} = condition(node), open = node.id === state.node, totals = node.chunks !== undefined;
  return html`<li class="${level} ${open ? 'open' : ''}">
    <button class="node" aria-expanded=${open} @click=${() => selectNode(node.id)}>
      <span><code>${shortId(node.id)}</code><small>${node.address}${node.zone && ` · ${node.zone}`}</small></span>
      <span>${totals ? html`${meter(fill(node))}
        <small>${size(node.used)} of ${size(node.capacity)}</small>` : nothing}</span>
      <span class="pill">${word}</span>
    </button>
    ${open ? details(node) : nothing}
  </li>`;
}

export function nodesPanel() {
  if (state.preview) return previewPanel(state.preview);
  const {nodes} = state.overview;
  return html`<header><h2>${counted(nodes.length, 'node')}</h2>
      ${may('r') ? html`<button class="small" @click=${planNode}>${icon('plus')}Preview a new node</button>` : nothing}
    </header>
    <ul class="nodes">${nodes.map(nodeRow)}</ul>`;
}
