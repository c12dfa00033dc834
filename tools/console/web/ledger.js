// The view of the ledger: its entries about a path and below it, the latest first.
import {get} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {load, ownTree, update} from './state.js';
import {address, date, number, parseTime, shortId} from './text.js';
import {breadcrumbs, complain, dialog, icon, loaded, snippet} from './widgets.js';

const PAGE = 100;
let path = '/', page = null;

function show(before) {
  const parameters = {arg: path !== ownTree() && path, last: PAGE, before};
  page = load(async () => (await get('ledger/show', parameters)).entries.sort((a, b) => b.index - a.index));
  update();
}

export function openLedger(wanted) {
  path = wanted === '/' ? ownTree() : wanted;
  show();
}

const showCheckpoint = () => get('ledger/checkpoint').then(({checkpoint}) => dialog({
  title: 'Signed checkpoint',
  body: () => html`<p>Keep it outside of the cluster. With it, <code>vortex ledger verify</code> detects any change
    to the entries so far.</p>${snippet(checkpoint)}`,
}), complain);

function filter(event) {
  event.preventDefault();
  location.hash = address('ledger', event.target.elements.path.value);
}

const row = entry => html`<tr><td class="wide">${number(entry.index)}</td>
  <td title="${entry.time} UTC">${date(parseTime(entry.time))}</td>
  <td title=${entry.key ?? ''}>
    ${entry.user || (entry.key ? html`key <code>${shortId(entry.key)}</code>` : 'a node')}</td>
  <td><span class="chip">${entry.action}</span></td>
  <th scope="row">${entry.path ? html`<a href=${address('ledger', entry.path)}>${entry.path}</a>` : nothing}
    <small>${entry.detail}</small></th></tr>`;

const table = entries => html`${entries.length ? html`<table class="access ledger">
    <thead><tr><th class="wide">Entry</th><th>Time</th><th>By</th><th>Action</th><th>Concerns</th></tr></thead>
    <tbody>${entries.map(row)}</tbody></table>` : nothing}
  <p class="empty">${entries.length === PAGE
    ? html`<button class="small" @click=${() => show(entries.at(-1).index)}>Earlier entries</button>`
    : 'The ledger records administration, and changes in directories whose policy asks for it.'}</p>`;

export const ledgerView = () => html`<header class="toolbar">${breadcrumbs('Ledger', path)}
    <form role="search" @submit=${filter}>
      <input name="path" type="search" aria-label="Filter by path" placeholder="Filter by path" pattern="\\/.*"></form>
    <button @click=${() => show()}>${icon('busy')}Latest</button>
    <button @click=${showCheckpoint}>${icon('good')}Checkpoint…</button></header>
  <section class="card entries" aria-label="Entries">${loaded(page, table)}</section>`;
