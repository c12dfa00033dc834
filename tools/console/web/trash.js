// The view of the trash: what was deleted at a path and below it.
import {get, post} from './api.js';
import {finishDeletions} from './deletion.js';
import {kindOf} from './inspector.js';
import {html, nothing} from './lib/lit-html.js';
import {focusOn, may, parseRule, state, update} from './state.js';
import {address, below, counted, date, lastName, number, parent, parseTime, size} from './text.js';
import {breadcrumbs, complain, dialog, explain, icon, toast} from './widgets.js';

// Replaced as a whole for another path, so that late responses change nothing that is shown.
let trash = {path: '/', rows: null};

// Where a key may not read the path, those of its rules below it.
function readable(path) {
  if (may('r', path)) return [path];
  const paths = state.session.rules.map(rule => parseRule(rule).path);
  return [...new Set(paths)].filter(one => one.startsWith(below(path, '')) && may('r', one) && !may('r', parent(one)));
}

// What was in a directory when that was deleted has no row of its own. `items`: the latest first.
function rowsOf(items, top) {
  const directories = new Map();  // by path: the time of the latest removal
  for (const {type, path, removed} of items)
    if (type === 'directory' && path !== top && !directories.has(path)) directories.set(path, removed);
  const inside = (path, removed) =>
    path !== '/' && (directories.get(parent(path)) >= removed || inside(parent(path), removed));
  return items.filter(({path, removed}) => !inside(path, removed));
}

async function load(into) {
  try {
    await finishDeletions();
    const lists = await Promise.all(readable(into.path).map(arg => get('trash/list', {arg})));
    const items = lists.flatMap(list => list.items).sort((a, b) => b.removed.localeCompare(a.removed));
    const total = lists.reduce((sum, list) => sum + list.total, 0);
    Object.assign(into, {rows: rowsOf(items, into.path), listed: items.length, total, problem: ''});
  } catch (error) {
    into.problem = explain(error);
  }
  update();
}

export function openTrash(path) {
  load(trash = {path, rows: null});
}

async function restoreTo({path, type, id}, to) {
  try {
    // With an id, a directory would return without its contents.
    const {restored} = await post('trash/restore', {arg: path, id: type !== 'directory' && id, to});
    toast(`Restored ${counted(restored, 'entry', 'entries')} at ${to ?? path}`, {level: 'good'});
  } finally {
    await load(trash);
    focusOn('h1');
  }
}

const restoreElsewhere = item => dialog({
  title: `Restore ${lastName(item.path)} elsewhere`, action: 'Restore',
  body: () => html`<p>${item.type === 'directory' ? 'Some of its files were not restored, since their names are'
    : 'Its name is'} in use. Existing files are never replaced.</p>
    <label>New path<input name="to" value=${item.path.replace(/(?<=[^/])(\.\w+)?$/, '-restored$1')} pattern="\\/.+"
      required autocomplete="off"></label>`,
  submit: data => restoreTo(item, data.get('to')),
});

async function restore(item) {
  if (item.busy) return;
  update(void (item.busy = true));
  await restoreTo(item).catch(error => (error.code === 'exists' ? restoreElsewhere(item) : complain(error)));
  update(void (item.busy = false));
}

const empty = ({path, total}) => dialog({
  title: path === '/' ? 'Empty the whole trash?' : `Empty the trash of ${path}?`,
  action: 'Delete permanently', danger: true,
  body: () => html`<p>Everything that was deleted ${path === '/' ? '' : 'there'}, also by others, is lost for good:
    ${counted(total, 'entry', 'entries')}.</p>`,
  submit: () => post('trash/empty', {arg: path}).finally(() => load(trash)),
});

function row(item) {
  const kind = kindOf(item), own = item.path === trash.path;
  const name = own ? lastName(item.path) : item.path.slice(below(trash.path, '').length);
  const label = html`${icon(kind)}<span title=${item.path}>${name}</span>`;
  return html`<tr class=${kind}>
    <th scope="row">${kind === 'directory' && !own
      ? html`<a class="name" href=${address('trash', item.path)}>${label}</a>`
      : html`<span class="name">${label}${own ? html`<small>itself</small>` : nothing}</span>`}</th>
    <td class="number">${item.type === 'file' && item.size ? size(item.size) : ''}</td>
    <td class="wide">${date(parseTime(item.removed))}</td><td class="wide">${date(parseTime(item.expires))}</td>
    <td class="restore">${may('w', item.path) ? html`<button class="small" aria-label="Restore ${name}"
      aria-busy=${Boolean(item.busy)} @click=${() => restore(item)}>Restore</button>` : nothing}</td></tr>`;
}

function table({rows, listed, total, problem}) {
  if (problem) return html`<p class="problem" role="alert">${problem}</p>`;
  if (!rows?.length) return html`<p class="empty">${rows ? 'The trash has nothing here.' : 'Loading…'}</p>`;
  return html`<table class="listing"><thead><tr><th>Name</th><th class="number">Size</th><th class="wide">Deleted</th>
      <th class="wide">Kept until</th><th class="restore"><span class="unseen">Actions</span></th></tr></thead>
      <tbody>${rows.map(row)}</tbody></table>
    <p class="empty">${total > listed ? `The latest ${number(listed)} of ` : ''}${counted(total, 'entry', 'entries')},
      including those inside directories. They are kept for less time when space is scarce.</p>`;
}

export const trashView = () => html`<header class="toolbar">${breadcrumbs('Trash', trash.path)}
    ${trash.total && ['r', 'w', 'm'].every(right => may(right, trash.path))
      ? html`<button @click=${() => empty(trash)}>${icon('trash')}Empty…</button>` : nothing}</header>
  <section class="card entries" aria-label="Deleted entries">${table(trash)}</section>`;
