// The list of machines and nodes, their details, and changes of the cluster with their previews.
import {get, post} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {condition, fill, groups, hasTotals, isDead, machines, nodesOf, sum} from './machines.js';
import {focusOn, may, state, update} from './state.js';
import {capital, counted, duration, number, percent, shortId, size} from './text.js';
import {complain, dialog, facts, icon, iconButton, meter, select, toast} from './widgets.js';

const NEGLIGIBLE = 0.01;  // of the largest move in a preview
const MOVES_SHOWN = 8;

const titleOf = subject => `${subject.nodes ? 'machine' : subject.first ? 'disk' : 'node'} ${subject.name}`;

// Opens or closes a machine or a node.
export function toggle({id, machine, nodes}) {
  if (nodes) update({machine: state.machine === id ? null : id, node: null, preview: null});
  else {
    const alone = state.overview.nodes.filter(node => node.machine === machine).length === 1;
    update({machine: alone ? null : machine, node: state.node === id ? null : id, preview: null});
  }
  queueMicrotask(() => [...document.querySelectorAll('.nodes .open')].at(-1)?.scrollIntoView({block: 'nearest'}));
}

export const steer = (command, parameters) => post(command, parameters).catch(complain);

// The way around a guard is offered only after the cluster has refused, and said why.
function guarded({title, text, action, command, subject, forced, done}) {
  let refused = false;
  dialog({
    title, action, danger: true,
    body: (redraw, failure) => {
      refused ||= failure?.code === 'precondition_failed';
      return html`<p>${text}</p>
        ${refused ? html`<label class="check"><input type="checkbox" name="force">${forced}</label>` : nothing}`;
    },
    async submit(data) {
      if (subject.first && state.overview.nodes.some(({id, name}) => name === subject.name && id !== subject.first.id))
        throw new Error(`${capital(titleOf(subject))} has been replaced in the meantime.`);
      await post(command, {arg: subject.id, force: data.has('force')});
      update({preview: null});
      toast(done, {level: 'good'});
    },
  });
}

export const evict = subject => guarded({
  title: `Evict ${titleOf(subject)}?`, action: 'Evict', command: 'evict', subject,
  text: `${capital(titleOf(subject))} is removed permanently. It cannot return with its data.`,
  forced: 'Evict it anyway, and lose the data that only it has',
  done: `${capital(titleOf(subject))} was evicted.`,
});

const drain = subject => guarded({
  title: `Drain ${titleOf(subject)}?`, action: 'Drain', command: 'drain', subject,
  text: `All data moves off ${subject.name}, which keeps serving meanwhile. You can cancel this later.`,
  forced: 'Drain it anyway, and keep fewer copies',
  done: `${capital(titleOf(subject))} is draining.`,
});

const maintain = subject => guarded({
  title: `Start maintenance of ${subject.machine}?`, action: 'Start', command: 'maintenance/start', subject,
  text: 'Other machines take over its work. Its data is not copied elsewhere until you stop the maintenance.',
  forced: 'Start anyway, and accept that data is unavailable while it is off',
  done: `${subject.machine} can be switched off.`,
});

// Between nodes, or between machines if these are too many. New nodes have the empty name.
function namedMoves(moves) {
  const nodes = new Map(state.overview.nodes.map(node => [node.id, node]));
  const field = moves.length > MOVES_SHOWN && machines().length > 1 ? 'machine' : 'name';
  const name = id => nodes.get(id)?.[field] ?? '';
  return groups(moves, move => `${name(move.from)} ${name(move.to)}`)
    .map(same => ({from: name(same[0].from), to: name(same[0].to), bytes: sum(same, move => move.bytes)}))
    .sort((a, b) => b.bytes - a.bytes).filter((move, _, [largest]) => move.bytes >= largest.bytes * NEGLIGIBLE);
}

async function showPreview(parameters, about) {
  const preview = await get('ring', parameters);
  update({preview: {...preview, moves: namedMoves(preview.moves), ...about}});
  focusOn('#preview');
}

export const planDisks = () => dialog({
  title: 'Preview new disks', action: 'Preview',
  body: () => html`<p>Shows how much data would move to them. Nothing is changed.</p>
    <div class="row"><label>Disks<input name="count" type="number" min="1" max="256" value="1" required></label>
      <label>Capacity of each<input name="amount" type="number" min="1" value="2" required></label>
      <label>Unit${select('unit', [['30', 'GiB'], ['40', 'TiB']], '40')}</label></div>
    <div class="row">
      <label>Machine${select('machine', [['(new)', 'A new one'], ...machines().map(({id}) => [id, id])], '(new)')}
      </label>
      <label>Zone of a new machine<input name="zone" placeholder="optional"></label></div>`,
  submit(data) {
    const capacity = data.get('amount') * 2 ** data.get('unit'), machine = data.get('machine');
    const zone = machines().find(({id}) => id === machine)?.zone ?? data.get('zone');
    const planned = Array.from({length: data.get('count')},
      (_, index) => ({id: `planned-${index}`, name: 'new disk', machine, zone, capacity, used: 0, planned: true}));
    update({node: null});
    return showPreview({with: `${planned.length}x${capacity},${zone},machine=${machine}`}, {planned});
  },
});

function previewPanel({moves, warnings, moved, share, leaves, planned}) {
  const title = leaves ? `If ${leaves.name} is drained`
    : `With ${counted(planned.length, 'more disk')} of ${size(planned[0].capacity)}`;
  return html`<header><h2 id="preview" tabindex="-1">${title}</h2>
      ${iconButton('close', 'Close the preview', () => update({preview: null}))}</header>
    <p>${moves.length ? `${size(moved)} would move, ${percent(share)} of all copies.` : 'No data would move.'}</p>
    ${warnings.map(warning => html`<p class="problem warning">${warning}</p>`)}
    <ul class="moves">${moves.slice(0, MOVES_SHOWN).map(move => html`
      <li><code>${move.from} → ${move.to || '(new)'}</code>
        ${meter(move.bytes / (moved || 1), 'busy')}${size(move.bytes)}</li>`)}
    </ul>
    ${may('a') ? html`<div class="row">${leaves
      ? html`<button class="primary" @click=${() => drain(leaves)}>Drain…</button>`
      : html`<a class="button primary" href="#/access">Create a join token</a>`}</div>` : nothing}`;
}

// `whole`: the subject is a machine, or its only node.
function actions(subject, whole) {
  const nodes = nodesOf(subject), dead = nodes.every(isDead), maintained = nodes.some(node => node.maintenance);
  const draining = nodes.filter(node => node.state === 'draining'), stores = !dead && draining.length < nodes.length;
  const drained = draining.length === nodes.length && nodes.every(node => !node.used && !node.partitions);
  const preview = () => showPreview({without: subject.id}, {leaves: subject}).catch(complain);
  const run = command => () => steer(command, {arg: subject.id});
  const offer = (shown, label, click, style = '') =>
    (shown ? html`<button class=${style} @click=${click}>${label}</button>` : nothing);
  return html`<div class="row">
    ${offer(whole && !maintained && may('a'), 'Start maintenance…', () => maintain(subject))}
    ${offer(whole && maintained && may('a'), 'Stop maintenance', run('maintenance/stop'))}
    ${offer(stores && may('r'), 'Preview draining', preview)}
    ${offer(stores && may('a') && !may('r'), 'Drain…', () => drain(subject))}
    ${offer(draining.length && may('a'), 'Cancel draining', run('undrain'))}
    ${offer((dead || drained) && !maintained && may('a'), 'Evict…', () => evict(subject), 'danger')}
  </div>`;
}

function details(node, whole) {
  const totals = hasTotals(node), {metadata} = node;
  return html`<div class="details">${facts([
    ['Id', shortId(node.id)],
    ['Capacity', size(node.capacity)],
    node.lost && ['Data', 'replicated elsewhere'],
    totals && ['Chunks', number(node.chunks)],
    metadata && ['Metadata', `${size(metadata.bytes)} in ${counted(metadata.records, 'record')}`],
    metadata && ['Memory for it', `${size(metadata.memory)} of ${size(metadata.memory_max)}`],
    totals && ['Free', size(node.disk_available)],
    node.responds && ['Partitions', `${node.partitions}, leads ${node.leads}`],
    node.responds && ['Up for', duration(node.uptime_s)],
    node.responds && ['Version', node.version],
    node.responds && ['Newest format level', node.level_newest],
  ])}${actions(node, whole)}</div>`;
}

function row(subject, {open, about, gauge, content}) {
  const {level, word} = condition(subject);
  const use = hasTotals(subject) ? `${size(subject.used)} of ${size(subject.capacity)}`
    : nodesOf(subject).every(isDead) ? 'down' : '';
  return html`<li class="${level} ${open ? 'open' : ''}">
    <button class="node" aria-expanded=${open} @click=${() => toggle(subject)}>
      <span><code title=${subject.name}>${subject.name}</code><small>${about}</small></span>
      <span>${gauge}<small>${use}</small></span>
      <span class="pill">${word}</span>
    </button>
    ${open ? content() : nothing}
  </li>`;
}

function encryption(nodes) {
  const count = nodes.filter(node => node.encrypted).length;
  return count === nodes.length ? 'encrypted' : count && `${count} encrypted`;
}

const nodeRow = (node, whole) => row(node, {
  open: node.id === state.node,
  about: [node.address, node.class, node.read_only && 'read-only', encryption([node])].filter(Boolean).join(' · '),
  gauge: hasTotals(node) ? meter(fill(node)) : nothing, content: () => details(node, whole),
});

const bay = node => html`<i class="${condition(node).level} ${isDead(node) ? 'absent' : ''}" title=${node.name}
  .style=${`--fill:${Math.min(fill(node), 1) * 100}%`}></i>`;

function machineRow(machine) {
  const {nodes} = machine;
  return nodes.length === 1 ? nodeRow(nodes[0], true) : row(machine, {
    open: machine.id === state.machine,
    about: [nodes[0].address.replace(/:\d+$/, ''), counted(nodes.length, 'node'), encryption(nodes)]
      .filter(Boolean).join(' · '),
    gauge: html`<span class="bays" aria-hidden="true">${nodes.map(bay)}</span>`,
    content: () => html`<div class="details">${actions(machine, true)}</div>
      <ul class="disks">${nodes.map(node => nodeRow(node, false))}</ul>`,
  });
}

export function nodesPanel() {
  if (state.preview) return previewPanel(state.preview);
  const all = machines(), zoned = all.some(machine => machine.zone);
  return html`<header><h2>${counted(all.length, 'machine')}, ${counted(state.overview.nodes.length, 'node')}</h2>
      ${may('r') ? html`<button class="small" @click=${planDisks}>${icon('plus')}Preview new disks</button>` : nothing}
    </header>
    <ul class="nodes">${groups(all, machine => machine.zone).map(zone => html`
      ${zoned ? html`<li class="zone-title"><h3>${zone[0].zone || 'No zone'}</h3></li>` : nothing}
      ${zone.map(machineRow)}`)}</ul>`;
}
