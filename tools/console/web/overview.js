// The first view: health, the ring, graphs, background work and events.
import {post} from './api.js';
import {graphsView} from './graphs.js';
import {healthView} from './health.js';
import {html, nothing} from './lib/lit-html.js';
import {sum} from './machines.js';
import {nodesPanel, steer, toggle} from './nodes.js';
import {ringView} from './ring.js';
import {may, state, update} from './state.js';
import {capital, counted, date, duration, number, parseTime, percent, rate, second, size} from './text.js';
import {choice, complain, dialog, meter, toast} from './widgets.js';

const SAME_EVENT_MS = 10000;
const WORK_EVENTS = ['repair', 'rebalance', 'conversion', 'scrub'];  // each node has its own

const progress = work => work.bytes_done / (work.bytes_done + work.bytes_left || 1);
const pace = work => `${rate(work.rate_bytes)}${work.eta_s ? ` · ${duration(work.eta_s)} left` : ''}`;

function centre() {
  const {status, nodes} = state.overview, {repair, rebalance} = status;
  const figure = (above, value, under, level = '') =>
    html`<small class=${level}>${above}</small><b>${value}</b><span>${under}</span>`;
  if (state.preview) return figure('Preview', size(state.preview.moved), 'would move', 'busy');
  if (!repair) return figure('Capacity', size(status.bytes_capacity), `on ${counted(nodes.length, 'node')}`);
  for (const [name, work] of [['Healing', repair], ['Rebalancing', rebalance], ['Converting', status.conversion]])
    if (work.left) return figure(name, percent(progress(work)), work.paused ? 'paused' : pace(work), 'busy');
  const growth = sum([...state.growth.values()], Number);
  return figure(growth ? `Storing ${rate(growth)}` : 'Used', size(status.bytes_stored + status.bytes_metadata),
    `of ${size(status.bytes_capacity)}`,
    growth ? 'good' : '');
}

function totals() {
  const {status, replicas, bytes_for_files: room} = state.overview;
  const total = (value, name) => html`<div><b>${value}</b><small>${name}</small></div>`;
  if (!status.repair) return nothing;
  const domain = ['zone', 'machine'].find(one => status.tolerates[`${one}s`]) ?? 'disk';
  const mayFail = counted(status.tolerates[`${domain}s`], domain);
  return html`<div class="totals">${total(size(status.bytes_logical), 'in chunks, counted once')}
    ${total(number(status.chunks), 'chunks')}
    ${status.chunks_coded ? total(size(status.bytes_saved), 'saved by coding')
      : total(`${replicas}×`, 'copies by default')}
    ${status.bytes_tiered ? total(size(status.bytes_tiered), 'in tiers') : nothing}
    ${total(mayFail, 'may fail now')}
    ${total(size(room), status.chunks_coded ? 'room for data as copies' : 'room for more data')}</div>`;
}

const pause = (command, consequence) => dialog({
  title: `Pause ${command}?`, action: 'Pause', danger: true, body: () => html`<p>${consequence}</p>`,
  submit: () => post(`${command}/pause`),
});

const repairAnyway = () => dialog({
  title: 'Repair although many nodes are dead?', action: 'Repair for one hour', danger: true,
  body: () => html`<p>This is usually a fault of the network. Copying all their data can fill the other nodes.</p>`,
  submit: () => post('repair/resume', {anyway: true}),
});

const limitRate = () => dialog({
  title: 'Limit background copies', action: 'Set limit',
  body: () => html`<p>The limit applies to repair and rebalancing. Leave it empty for no limit.</p>
    <label>MiB per second and node<input name="rate" type="number" min="1"></label>`,
  submit: data => post('rebalance/rate', {arg: data.get('rate') ? `${data.get('rate')}MiB` : 'unlimited'}),
});

function workRow(command, work, idle, consequence) {
  const text = work.left ? `${counted(work.left, 'chunk')} (${size(work.bytes_left)}) to copy · ${pace(work)}` : idle;
  const button = (label, click) =>
    html`<button class="small" aria-label="${label} ${command}" @click=${click}>${label}</button>`;
  return html`<li><div><strong>${capital(command)}</strong>
      <span class="muted">${work.paused ? 'Paused' : text}
        ${work.waits && !work.paused ? ` · ${work.waits}` : ''}</span>
      ${work.left ? meter(progress(work), 'busy') : nothing}</div>
    ${may('a') && command === 'repair' && work.waits.includes('--anyway') ? button('Force', repairAnyway) : nothing}
    ${!may('a') ? nothing : work.paused ? button('Resume', () => steer(`${command}/resume`))
      : button('Pause', () => pause(command, consequence))}
  </li>`;
}

const conversionRow = work => html`<li><div><strong>Conversion</strong>
  <span class="muted">${counted(work.left, 'chunk')} (${size(work.bytes_left)}) to convert ·
    ${work.paused ? 'paused' : work.waits || pace(work)}</span>${meter(progress(work), 'busy')}</div></li>`;

function mirrorRow({name, source, target, state: phase, lag_s: lag, failure, incoming}) {
  const action = phase === 'paused' ? 'resume' : 'pause', steerable = !incoming && phase !== 'promoted';
  const behind = lag === null ? 'the first copy is not complete' : `${duration(Math.ceil(lag))} behind`;
  const facts = phase === 'promoted' ? [phase] : [phase, behind, failure];
  return html`<li><div><strong>Mirror ${name}</strong>
      <span class="muted">${source} → ${target} · ${facts.filter(Boolean).join(' · ')}</span></div>
    ${may('a') && steerable ? html`<button class="small" aria-label="${capital(action)} mirror ${name}"
      @click=${() => post(`mirror/${action}`, {arg: name}).catch(complain)}>${capital(action)}</button>` : nothing}
  </li>`;
}

const scrub = () => post('scrub/start').then(({nodes}) => toast(`Scrubbing on ${counted(nodes, 'node')}.`), complain);

function workView() {
  const {repair, rebalance, conversion} = state.overview.status;
  return html`<section class="card" aria-label="Background work">
    <header><h2>Background work</h2>
      ${may('a') ? html`<button class="small" @click=${limitRate}>Limit the rate…</button>` : nothing}</header>
    <ul class="work">
    ${workRow('repair', repair, 'Nothing to copy', 'Missing copies are not replaced until you resume it.')}
    ${workRow('rebalance', rebalance, 'Nothing to move',
      'No data moves to new nodes or off draining ones until you resume it.')}
    ${conversion.left ? conversionRow(conversion) : nothing}
    ${state.overview.status.mirrors.map(mirrorRow)}
    <li><div><strong>Scrub</strong><span class="muted">Reads and verifies all chunks and metadata</span></div>
      ${may('a') ? html`<button class="small" aria-label="Start scrub" @click=${scrub}>Start</button>` : nothing}</li>
  </ul></section>`;
}

// The latest first. All nodes report a change of membership or health: it is shown once.
function distinctEvents() {
  const shown = [], latest = new Map();
  for (const event of state.events) {
    const time = parseTime(event.time), same = !WORK_EVENTS.includes(event.kind) && latest.get(event.text);
    if (same && time - same.time < SAME_EVENT_MS && !same.nodes.has(event.node)) {
      same.nodes.add(event.node);
      continue;
    }
    shown.push({...event, time, nodes: new Set([event.node])});
    latest.set(event.text, shown.at(-1));
  }
  return shown.reverse();
}

const levelOf = ({kind, text}) => (/is dead$/.test(text) || ['damage', 'missing', 'disk'].includes(kind) ? 'critical'
  : /is suspect$|is scarce/.test(text) || kind === 'full' ? 'warning'
  : /(is alive|joined)$/.test(text) ? 'good' : 'busy');

function eventRow({time, kind, text, name, nodes}) {
  const level = levelOf({kind, text});
  const readable = text.replace(/(\d+) bytes/, (_, bytes) => size(Number(bytes))).replace(/^1 chunks/, '1 chunk');
  const today = time.toDateString() === new Date().toDateString();
  return html`<li class=${level}><time>${today ? second(time) : date(time)}</time>
    <span>${capital(WORK_EVENTS.includes(kind) ? `${kind}: ${readable}` : text)}</span>
    <small>${nodes.size > 1 ? `seen by ${nodes.size}` : name}</small></li>`;
}

function eventsView() {
  const shown = distinctEvents().filter(event => !state.problemsOnly || /critical|warning/.test(levelOf(event)));
  const none = state.events.length ? 'None of the recent events is a failure.'
    : 'Nothing has happened since the nodes were started.';
  return html`<section class="card" aria-label="Events"><header><h2>Events</h2>
      ${choice('Show', [[false, 'All'], [true, 'Failures']], state.problemsOnly,
        problemsOnly => update({problemsOnly}))}</header>
    ${shown.length ? html`<ol class="timeline" tabindex="0">${shown.map(eventRow)}</ol>`
      : html`<p class="empty">${none}</p>`}</section>`;
}

function clusterView() {
  const {status} = state.overview;
  const description = `The ring: ${status.nodes_alive} of ${counted(status.nodes_total, 'node')} alive`;
  return html`
    <div class="stack ${state.failure ? 'stale' : ''}">
      <section class="card cluster" aria-label="Nodes">
        <div class="stage">
          ${ringView({description, centre: centre(),
            selected: state.preview ? null : state.node ?? state.machine, select: toggle, preview: state.preview})}
        </div>
        <div class="side">${totals()}${nodesPanel()}</div>
      </section>
      ${may('r') ? graphsView() : nothing}
      <div class="pair">${eventsView()}${status.repair ? workView() : nothing}</div>
    </div>`;
}

export const overviewView = () => html`${healthView()}${state.overview ? clusterView() : nothing}`;
