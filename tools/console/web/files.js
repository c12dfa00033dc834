// The view of the files: one directory, or the results of a search below it.
import {get, post, url} from './api.js';
import {deleteWithUndo, finishDeletions, isDeleted} from './deletion.js';
import {directoryView, inspectDirectory} from './directory.js';
import {fileView, inspect, kindOf} from './inspector.js';
import {html, nothing} from './lib/lit-html.js';
import {keepsVersions} from './s3.js';
import {focusOn, may, parseRule, state, update} from './state.js';
import {address, below, counted, date, lastName, namesOf, parent, period, size} from './text.js';
import {droppedFiles, enqueue, whenStored} from './uploads.js';
import {measure} from './usage.js';
import {breadcrumbs, complain, dialog, download, explain, icon, iconButton} from './widgets.js';

// Sizes of directories are counted unasked only for this long.
const MEASURE_MS = 3000;
// Browsers drop downloads that begin too fast.
const DOWNLOAD_PAUSE_MS = 200;

// Replaced as a whole for another directory or search, so that late responses change nothing that is shown.
let listing = null;
let selection = null, dragging = false, order = {by: 'path', descending: false};

// Where a key may not list a directory, the paths of its rules lead on.
function entrances(path) {
  const paths = state.session.rules.map(parseRule).filter(rule => /[rw]/.test(rule.rights)).map(rule => rule.path);
  return [...new Set(paths)].filter(one => one !== path && one.startsWith(below(path, '')))
    .map(one => ({path: one, type: 'directory'}));
}

async function load(into, after) {
  const {path, query} = into, turn = into.turn = (into.turn ?? 0) + 1;
  try {
    const page = !may('r', path) ? {entries: entrances(path)}
      : await (query ? get('search', {path, name: query}) : get('list', {path, after}));
    if (turn !== into.turn) return;
    Object.assign(into,
      {entries: after ? [...into.entries, ...page.entries] : page.entries, more: page.more, problem: ''});
  } catch (error) {
    Object.assign(into, {entries: [], more: false, problem: explain(error)});
  }
  update();
  measureAll(into, turn);
}

async function measureOne(entry) {
  update(void (entry.measuring = true));
  try {
    entry.total = await measure(entry.path);
  } finally {
    update(void (entry.measuring = false));
  }
}

async function measureAll(into, turn) {
  const end = Date.now() + MEASURE_MS;
  for (const entry of shownOf(into).filter(one => one.type === 'directory' && !one.total && may('r', one.path)))
    if (into === listing && turn === into.turn && state.session && Date.now() < end)
      await measureOne(entry).catch(() => {});
}

async function reload() {
  const into = listing;
  if (!state.session) return;
  if (into.entries) into.directory?.quotas.reload();
  await load(into);
  into.marked = new Set(into.entries?.map(entry => entry.path).filter(path => into.marked.has(path)));
  if (!selection || into !== listing) return;
  const entry = into.entries?.find(one => one.path === selection.entry.path);
  if (entry?.version !== selection.entry.version) choose(entry);
}
whenStored(reload);

export function openDirectory(path, query = '') {
  listing = {path, query, entries: null, marked: new Set(), directory: inspectDirectory(path)};
  selection = null;
  update();
  reload();
}

function choose(entry) {
  selection = entry ? inspect(entry) : null;
  update();
}

const change = (command, parameters) => finishDeletions().then(() => post(command, parameters)).then(reload);

function ask({title, label, action, value = '', pattern = '[^\\/]+'}, submit) {
  dialog({title, action, submit: data => submit(data.get('text')), body: () =>
    html`<label>${label}<input name="text" value=${value} pattern=${pattern} required autocomplete="off"></label>`});
}

const makeDirectory = ({path}) => ask({title: 'New directory', label: 'Name', action: 'Create'},
  name => change('mkdir', {arg: below(path, name)}));
const rename = ({path}) => ask(
  {title: `Rename ${lastName(path)}`, label: 'New name', action: 'Rename', value: lastName(path)},
  name => name === lastName(path) || change('mv', {arg: [path, below(parent(path), name)], 'no-clobber': true}));
const move = entries => ask({title: `Move ${namesOf(entries)}`, label: 'Into the directory', action: 'Move',
  value: parent(entries[0].path), pattern: '\\/.*'}, async to => {
  await finishDeletions();
  try {
    // After a failure, the dialog continues with the rest.
    for (; entries.length; entries.shift())
      await post('mv', {arg: [entries[0].path, to.replace(/\/*$/, '/')], 'no-clobber': true});
  } finally {
    await reload();
  }
});

async function downloadAll(files) {
  for (const {path} of files) {
    download(url('content', {path, download: true}));
    await new Promise(resolve => setTimeout(resolve, DOWNLOAD_PAUSE_MS));
  }
}

function afterDeletion(policy, versioned) {
  if (versioned) return 'Its files stay as earlier versions, under “Deleted objects”, and still take space.';
  if (!policy) return 'It may not be possible to restore it.';
  if (!policy.trash_s) return 'The trash is turned off here, so it cannot be restored.';
  return `It can be restored from the trash for ${period(policy.trash_s)}, unless space is scarce or a subdirectory ` +
    'has another policy.';
}

async function remove(entries) {
  const run = () => {
    if (entries.some(({path}) => path === selection?.entry.path)) selection = null;
    deleteWithUndo(entries, reload);
    focusOn('h1');
  };
  const directory = entries.find(entry => entry.type === 'directory');
  if (!directory) return run();
  const policy = await get('policy/get', {arg: directory.path}).catch(() => null);
  const versioned = await keepsVersions(parent(directory.path)).catch(() => false);
  dialog({title: `Delete ${namesOf(entries)}?`, action: 'Delete', danger: true, submit: run,
    body: () => html`<p>A directory is deleted with everything in it. ${afterDeletion(policy, versioned)}</p>`});
}

const store = (into, files) =>
  enqueue(into.path, files, path => !isDeleted(path) && Boolean(into.entries?.some(entry => entry.path === path)));

function picked({target}) {
  store(listing, [...target.files].map(file => ({name: file.webkitRelativePath || file.name, file})));
  target.value = '';
}

function drag(event) {
  if (!event.dataTransfer.types.includes('Files')) return;
  event.preventDefault();
  const into = listing, allowed = may('c', into.path);
  if (event.type === 'drop' && allowed) droppedFiles(event.dataTransfer).then(files => store(into, files), complain);
  const over = allowed &&
    (event.type === 'dragover' || (event.type === 'dragleave' && event.currentTarget.contains(event.relatedTarget)));
  if (over !== dragging) update(void (dragging = over));
}

function search(event) {
  event.preventDefault();
  openDirectory(listing.path, event.target.elements.query.value);
}

const bytesOf = entry => (entry.type === 'directory' ? entry.total?.bytes ?? 0 : entry.size);

// Directories come first. Names are in the order of the cluster.
function sorted(entries) {
  const {by, descending} = order, value = by === 'size' ? bytesOf : entry => entry.mtime;
  const ordered = by === 'path' ? entries : entries.sort((a, b) => value(a) - value(b));
  if (descending) ordered.reverse();
  return ordered.sort((a, b) => (b.type === 'directory') - (a.type === 'directory'));
}

// Versions are shown with their files.
const shownOf = ({entries}) =>
  sorted(entries.filter(({path}) => !isDeleted(path) && !/\/\.vortex-versions(\/|$)/.test(path)));

function mark(entries, on) {
  for (const {path} of entries) listing.marked[on ? 'add' : 'delete'](path);
  update();
}

// With Shift, also all entries up to the one that was marked before.
function markRow({shiftKey, target}, entry) {
  const shown = shownOf(listing), ends = [entry, shiftKey && shown.includes(listing.anchor) ? listing.anchor : entry]
    .map(one => shown.indexOf(one));
  listing.anchor = entry;
  mark(shown.slice(Math.min(...ends), Math.max(...ends) + 1), target.checked);
}

function markedBar(marked) {
  // The results of a search can contain each other.
  const outer = marked.filter(({path}) => !marked.some(other => path.startsWith(`${other.path}/`)));
  const known = outer.every(entry => entry.type !== 'directory' || entry.total);
  const tool = (symbol, text, run) =>
    html`<button class="small" @click=${() => run([...outer])}>${icon(symbol)}${text}</button>`;
  return html`<div class="marked" role="toolbar" aria-label="Selection"><strong>${marked.length} selected</strong>
    <small>${known ? size(outer.reduce((sum, entry) => sum + bytesOf(entry), 0)) : ''}</small>
    ${outer.every(entry => entry.type === 'file') ? tool('download', 'Download', downloadAll) : nothing}
    ${outer.every(({path}) => may('w', parent(path)))
      ? [tool('move', 'Move…', move), tool('trash', 'Delete', remove)] : nothing}
    ${iconButton('close', 'Select none', () => mark(marked, false))}</div>`;
}

function sizeCell(entry, name) {
  if (entry.type !== 'directory') return entry.type === 'file' ? size(entry.size) : '';
  if (entry.total) return html`<span title=${counted(entry.total.files, 'file')}>${size(entry.total.bytes)}</span>`;
  return may('r', entry.path) ? html`<button class="sort" aria-label="Count the size of ${name}" title="Count the size"
    aria-busy=${Boolean(entry.measuring)}
      @click=${() => entry.measuring || measureOne(entry).catch(complain)}>…</button>` : '';
}

function column(title, by, style = '') {
  const chosen = order.by === by, direction = order.descending ? 'descending' : 'ascending';
  const sort = () => update(void (order = {by, descending: chosen ? !order.descending : by !== 'path'}));
  return html`<th class=${style} aria-sort=${chosen ? direction : nothing}>
    <button class="sort" @click=${sort}>${title}</button></th>`;
}

function row(entry) {
  const kind = kindOf(entry), name = entry.path.slice(below(listing.path, '').length);
  const selected = entry.path === selection?.entry.path, label = html`${icon(kind)}<span>${name}</span>`;
  const marked = listing.marked.has(entry.path);
  const pick = () => {
    choose(selected ? null : entry);
    // In a narrow window the details are above the list.
    document.querySelector('.inspector').scrollIntoView({block: 'nearest'});
  };
  return html`<tr class="${kind} ${selected ? 'selected' : marked ? 'ticked' : ''}">
    <td class="mark"><input type="checkbox" aria-label="Select ${name}" .checked=${marked}
      @click=${event => markRow(event, entry)}></td>
    <th scope="row">${kind === 'directory' ? html`<a class="name" href=${address('files', entry.path)}>${label}</a>`
      : entry.type === 'file' ? html`<button class="name" aria-pressed=${selected} @click=${pick}>${label}</button>`
      : html`<span class="name">${label}
        <small>${entry.target ? `→ ${entry.target}` : entry.type}</small></span>`}</th>
    <td class="number">${sizeCell(entry, name)}</td>
    <td class="wide">${entry.mtime ? date(entry.mtime * 1000) : ''}</td>
    <td class="tools">${may('w', parent(entry.path)) ? [iconButton('rename', `Rename ${name}`, () => rename(entry)),
      iconButton('move', `Move ${name}`, () => move([entry])),
        iconButton('trash', `Delete ${name}`, () => remove([entry]))] : nothing}</td>
  </tr>`;
}

function table() {
  const {path, query, entries, more, problem} = listing;
  if (problem) return html`<p class="problem" role="alert">${problem}</p>`;
  if (!entries) return html`<p class="empty">${query ? 'Searching…' : 'Loading…'}</p>`;
  const shown = shownOf(listing), marked = shown.filter(entry => listing.marked.has(entry.path));
  const none = query ? `No name contains “${query}”.`
    : may('r', path) ? 'This directory is empty.' : 'Your key may not read this directory.';
  const drop = may('c', path) && !query ? ' Drop files or directories here to upload them.' : '';
  return html`${shown.length ? html`<table class="listing">
      <thead><tr><td class="mark">
        <input type="checkbox" aria-label="Select all" .checked=${marked.length === shown.length}
        @click=${({target}) => mark(shown, target.checked)}></td>
        ${column('Name', 'path')}${column('Size', 'size', 'number')}${column('Modified', 'mtime', 'wide')}
        <th class="tools"><span class="unseen">Actions</span></th></tr></thead>
      <tbody>${shown.map(row)}</tbody></table>` : nothing}
    <p class="empty">
      ${shown.length ? `${counted(shown.length, 'entry', 'entries')}${more ? ' so far' : ''}.` : none}${drop}
      ${!more ? nothing : query ? 'The search has reached its limit: search in a subdirectory.'
        : html`<button class="small" @click=${() => load(listing, lastName(entries.at(-1).path))}>
          Show more</button>`}</p>
    ${marked.length ? markedBar(marked) : nothing}`;
}

export function filesView() {
  const {path, query, directory} = listing;
  return html`<div class="stack" @dragover=${drag} @dragleave=${drag} @drop=${drag}>
    <header class="toolbar">${breadcrumbs('Files', path)}
      ${may('r', path) ? html`<form role="search" @submit=${search}>
        <input name="query" type="search" aria-label="Search by name" placeholder="Search by name" .value=${query}
               @input=${event => query && !event.target.value && openDirectory(path)}></form>` : nothing}
      ${may('c', path) ? html`<button @click=${() => makeDirectory(listing)}>${icon('plus')}New directory</button>
        <button class="wide" @click=${() => document.getElementById('tree-picker').click()}>
          ${icon('directory')}Upload a directory</button>
        <input id="tree-picker" type="file" webkitdirectory hidden @change=${picked}>
        <button class="primary" @click=${() => document.getElementById('picker').click()}>
          ${icon('upload')}Upload</button>
        <input id="picker" type="file" multiple hidden @change=${picked}>` : nothing}
    </header>
    <div class="browser ${selection ? 'inspecting' : ''}">
      <section class="card entries ${dragging ? 'dragging' : ''}" aria-label="Entries">${table()}</section>
      <aside class="card inspector" aria-label="Details">
        ${selection ? fileView(selection, () => choose(null), reload) : directoryView(directory, reload)}</aside>
    </div>
  </div>`;
}
