// Beside the list of files: the selected file with its preview, its versions and its chunks on the ring.
import {get, post, url} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {ringView} from './ring.js';
import {objectAt} from './s3.js';
import {seesCluster, state, update} from './state.js';
import {counted, date, lastName, parseTime, size} from './text.js';
import {downloadVersion, linkTo, versionsOf, versionsView} from './versions.js';
import {LIFETIMES, complain, dialog, download, explain, icon, iconButton, select, snippet} from './widgets.js';

const TEXT_BYTES = 65536;
const KINDS = {image: /\.(avif|gif|jpe?g|png|svg|webp)$/i, video: /\.(mov|mp4|webm)$/i, audio: /\.(flac|mp3|ogg|wav)$/i,
  pdf: /\.pdf$/i, text: /\.(txt|md|csv|json|log|html?|xml|ya?ml)$/i};

export const kindOf = ({path, type}) =>
  (type === 'directory' ? type : Object.keys(KINDS).find(kind => KINDS[kind].test(path)) ?? 'file');

// Null if the file is not text.
async function beginning(entry, link) {
  if (!entry.size) return '';
  const response = await fetch(link, {headers: {Range: `bytes=0-${TEXT_BYTES - 1}`}});
  if (response.status === 503) throw new Error('the content cannot be read now');
  const text = response.ok ? await response.text() : '\0';
  return text.includes('\0') ? null : text;
}

// A new element for each file: a frame would add to the browser's history otherwise.
function viewer(entry, link) {
  const tag = {image: 'img', video: 'video', audio: 'audio', pdf: 'iframe'}[kindOf(entry)], name = lastName(entry.path);
  return tag && Object.assign(document.createElement(tag),
    {src: link, alt: name, title: name, controls: true, preload: 'metadata'});
}

// `version`: null for the current one. S3 sends the others in a sandbox, where browsers show no PDF.
async function preview(selection, version) {
  const file = version ?? selection.entry, shown = selection.shown = {version};
  const link = version ? await linkTo(version, {'response-content-type': /\.svg$/i.test(file.path) && 'image/svg+xml'})
    : url('content', {path: file.path, version: file.version});
  if (version && kindOf(file) === 'pdf') return update();
  shown.element = viewer(file, link);
  if (!shown.element) shown.text = await beginning(file, link);
  update();
}

// Returns the selection, which is completed later.
export function inspect(entry) {
  const selection = {entry};
  const fail = error => update(void (selection.problem = explain(error)));
  preview(selection, null).catch(fail);
  if (seesCluster()) get('where', {arg: entry.path}).then(where => update(void (selection.where = where)), fail);
  // Not every directory is a bucket.
  versionsOf(entry.path).then(versions => update(void (selection.versions = versions)),
    error => error.status < 500 || fail(error));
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
  const coded = chunks.filter(chunk => chunk.shards?.length);
  const copied = chunks.filter(chunk => !chunk.shards?.length && !chunk.tier);
  const tiers = [...new Set(chunks.map(chunk => chunk.tier).filter(Boolean))].join(', ');
  const codes = [...new Set(coded.map(chunk => chunk.code))].join(', ');
  return [coded.length && `${range(coded.map(chunk => chunk.shards.length), 'shard', 'shards')} (${codes})`,
    tiers && `an object in the tier ${tiers}`,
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

export function fileView(selection, close, changed) {
  const {entry, shown: {version, element, text}, versions, problem} = selection;
  const {path} = entry, file = version ?? entry;
  const show = one => preview(selection, one.latest ? null : one).catch(complain);
  const save = () => (version ? downloadVersion(version) : download(url('content', {path, download: true})));
  return html`<header><h2>${lastName(path)}</h2>${iconButton('close', 'Close the details', close)}</header>
    <small>${size(file.size)} · ${date(file.mtime * 1000)}${version ? ' · earlier version' : ''}</small>
    ${entry.lock ? html`<p>${lockChips(entry.lock)}</p>` : nothing}
    ${element ? html`<div class="viewer">${element}</div>`
      : text ? html`<pre class="viewer" tabindex="0" aria-label="Preview">${text}</pre>` : nothing}
    <div class="row">
      <button @click=${save}>${icon('download')}Download</button>
      ${objectAt(path)?.key && !version
        ? html`<button @click=${() => share(entry)}>${icon('link')}Share…</button>` : nothing}
    </div>
    ${versionsView(versions, version, show, changed)}
    ${problem ? html`<p class="problem">${problem}</p>` : nothing}
    ${problem && !selection.where ? nothing : placement(selection)}`;
}
