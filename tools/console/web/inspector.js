// Beside the list of files: the selected file with its preview and its chunks on the ring, or the directory's policy.
import {get, post, url} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {ringView} from './ring.js';
import {inSnapshot, may, state, update} from './state.js';
import {address, below, capital, counted, date, lastName, parent, parseTime, period, size} from './text.js';
import {LIFETIMES, dialog, explain, facts, icon, iconButton, select, snippet} from './widgets.js';

const TEXT_BYTES = 65536;
const KINDS = {image: /\.(avif|gif|jpe?g|png|svg|webp)$/i, video: /\.(mov|mp4|webm)$/i, audio: /\.(flac|mp3|ogg|wav)$/i,
  pdf: /\.pdf$/i, text: /\.(txt|md|csv|json|log|html?|xml|ya?ml)$/i};
const COMPRESSIONS = [['none', 'none'], ['lz4', 'lz4 (fast)'], ['lz4-high', 'lz4-high (smaller)']];
const TRASH_TIMES = [['0', 'no time'], ['1h', '1 hour'], ['1d', '1 day'], ['7d', '7 days'], ['30d', '30 days'],
  ['inherit', 'as in the directory above']];

// Links are those of S3, which has other keys for these files, or none.
const canShare = path => parent(path) !== '/' && !/\/\.vortex-(keys|versions|uploads)\//.test(path);
const trashTime = policy => (policy.trash_s ? period(policy.trash_s) : 'no time');

export const kindOf = ({path, type}) =>
  (type === 'directory' ? type : Object.keys(KINDS).find(kind => KINDS[kind].test(path)) ?? 'file');

// Null if the file is not text.
async function beginning(entry) {
  if (!entry.size) return '';
  const response = await fetch(url('content', {path: entry.path}), {headers: {Range: `bytes=0-${TEXT_BYTES - 1}`}});
  const text = response.ok ? await response.text() : '\0';
  return text.includes('\0') ? null : text;
}

// A new element for each file: a frame would add to the browser's history otherwise.
function viewer(entry) {
  const tag = {image: 'img', video: 'video', audio: 'audio', pdf: 'iframe'}[kindOf(entry)], name = lastName(entry.path);
  return tag && Object.assign(document.createElement(tag),
    {src: url('content', {path: entry.path}), alt: name, title: name, controls: true, preload: 'metadata'});
}

// Returns the selection, which is completed later.
export function inspect(entry) {
  const selection = {entry, viewer: viewer(entry)};
  const learn = (name, promise) => promise.then(value => { selection[name] = value; },
    error => { selection.problem = explain(error); }).then(() => update());
  learn('where', get('where', {arg: entry.path}));
  if (!selection.viewer) learn('text', beginning(entry));
  return selection;
}

const share = ({path}) => dialog({
  title: `Share ${lastName(path)}`, action: 'Create link',
  body: () => html`<p>The link opens this file without a key, until it expires or your key is revoked.</p>
    <label>Expires after${select('expires', LIFETIMES, '24h')}</label>`,
  async submit(data) {
    const {link, expires} = await post('share', {path, expires: data.get('expires')});
    dialog({title: `Link to ${lastName(path)}`,
      body: () => html`${snippet(location.origin + link)}<p>Valid until ${date(parseTime(expires))}.</p>`});
  },
});

// "3 copies", "5 to 6 shards (4+2)", or both.
function redundancy(chunks) {
  const range = (counts, one, many) => {
    const least = Math.min(...counts), most = Math.max(...counts);
    return least === most ? counted(most, one, many) : `${least} to ${most} ${many}`;
  };
  const coded = chunks.filter(chunk => chunk.shards?.length), copied = chunks.filter(chunk => !chunk.shards?.length);
  const codes = [...new Set(coded.map(chunk => chunk.code))].join(', ');
  return [coded.length && `${range(coded.map(chunk => chunk.shards.length), 'shard', 'shards')} (${codes})`,
    copied.length && range(copied.map(chunk => chunk.holders.length), 'copy', 'copies')].filter(Boolean).join(' or ');
}

function placement({entry, where}) {
  if (!where || !state.overview) return nothing;
  const chunks = where.extents?.filter(extent => extent.chunk)
    ?? [{chunk: '80008000', holders: where.partition.members}];
  const each = redundancy(chunks);
  const nodes = counted(new Set(chunks.flatMap(chunk => chunk.holders)).size, 'node');
  const part = where.extents?.length < entry.chunks ? 'The first ' : '';
  const text = where.inline ? `Kept in its directory entry, on ${nodes}`
    : chunks.length ? `${part}${counted(chunks.length, 'chunk')} with ${each}, on ${nodes}` : 'Holes only';
  return html`${ringView({description: text, chunks})}<p class="caption">${text}</p>`;
}

const lockChips = ({mode, until, legal_hold: held}) => [
  until ? `${parseTime(until) > Date.now() ? 'Retained' : 'Was retained'} until ${date(parseTime(until))} (${mode})` : '',
  held ? 'Legal hold' : ''].filter(Boolean).map(text => html`<span class="chip">${text}</span>`);

export function fileView(selection, close) {
  const {entry, viewer: element, text, problem} = selection, {path} = entry;
  return html`<header><h2>${lastName(path)}</h2>${iconButton('close', 'Close the details', close)}</header>
    <small>${size(entry.size)} · ${date(entry.mtime * 1000)}</small>
    ${entry.lock ? html`<p>${lockChips(entry.lock)}</p>` : nothing}
    ${element ? html`<div class="viewer">${element}</div>`
      : text ? html`<pre class="viewer" tabindex="0" aria-label="Preview">${text}</pre>` : nothing}
    <div class="row">
      <a class="button" href=${url('content', {path, download: true})} download>${icon('download')}Download</a>
      ${canShare(path) ? html`<button @click=${() => share(entry)}>${icon('link')}Share…</button>` : nothing}
    </div>
    ${problem ? html`<p class="problem">${problem}</p>` : placement(selection)}`;
}

const setting = (policy, name) => policy.chunks.match(`${name}=(\\S+)`)?.[1];

const failures = ({disks, machines, zones}) =>
  [counted(disks, 'disk'), counted(machines, 'machine'), zones && counted(zones, 'zone')].filter(Boolean).join(', or ');

const explainCode = policy => dialog({
  title: `Erasure code ${policy.code}`,
  body: () => html`${facts([['Large files take', `${Math.round(100 * policy.bytes_per_byte)}% of their size`],
      ['Chunks survive', failures(policy.chunks_tolerate)], ['Metadata survive', failures(policy.metadata_tolerate)]])}
    ${policy.warnings.map(warning => html`<p class="problem">${capital(warning)}.</p>`)}
    <p>To convert existing files, run <code>vortex policy apply</code> on this directory.</p>`,
});

const changePolicy = (policy, changed) => dialog({
  title: `Policy of ${policy.path}`, action: 'Save',
  body: () => html`<p>It applies to new files in this directory, and is inherited by new subdirectories.</p>
    <div class="row">
      <label>Copies<input name="replicas" type="number" min="1" value=${policy.replicas} required></label>
      <label>Durable before success
        <input name="min-replicas" type="number" min="1" value=${policy.min_replicas} required></label>
      <label>Compression${select('compression', COMPRESSIONS, setting(policy, 'compression'))}</label>
    </div>
    <label>Erasure code, such as 4+2, or none<input name="code" value=${policy.code} required></label>
    <label>Keep deleted files in the trash for
      ${select('trash', [['', `${trashTime(policy)} (unchanged)`], ...TRASH_TIMES], '')}</label>`,
  async submit(data) {
    const settings = [...data].filter(([, value]) => value).map(pair => pair.join('='));
    const now = await post('policy/set', {arg: [policy.path, ...settings]});
    await changed();
    if (now.code !== policy.code && now.chunks_tolerate) explainCode(now);
  },
});

export const directoryView = (policy, changed) => html`
  ${policy ? html`<header><h2>Policy for new files</h2>
      ${may('w', policy.path) && may('m', policy.path)
        ? html`<button class="small" @click=${() => changePolicy(policy, changed)}>Change…</button>` : nothing}
    </header>
    ${facts([['Copies', policy.replicas], ['Durable before success', policy.min_replicas],
      ['Compression', setting(policy, 'compression')], ['Chunk size', setting(policy, 'chunk')],
      ['Erasure code', policy.code], ['Kept in the trash for', trashTime(policy)]])}
    ${inSnapshot(policy.path) ? nothing : html`<div class="row">
      <a class="button" href=${address('trash', policy.path)}>${icon('trash')}Deleted here</a>
      <a class="button" href=${address('files', below(policy.path, '.snapshots'))}>${icon('copy')}Snapshots</a>
    </div>`}` : nothing}
  ${state.overview
    ? ringView({description: 'The ring', centre: html`<span>Select a file<br>to see its chunks</span>`}) : nothing}`;
