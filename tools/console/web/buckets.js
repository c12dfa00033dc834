// The view of the buckets of the cluster or of a tenant, and of the settings of one.
import {get} from './api.js';
import {SETTINGS} from './bucket_settings.js';
import {html, nothing} from './lib/lit-html.js';
import {objectAt, s3} from './s3.js';
import {load, may, ownTree} from './state.js';
import {address, below, lastName, parent} from './text.js';
import {dialog, icon, loaded} from './widgets.js';

let tree = '/', buckets = null, bucket = null;

async function listBuckets(path) {
  const all = [];
  for (let more = true; more;) {
    const page = await get('list', {path, after: all.length > 0 && lastName(all.at(-1).path)});
    all.push(...page.entries);
    ({more} = page);
  }
  return all.filter(entry => entry.type === 'directory' && objectAt(entry.path)).map(entry => entry.path);
}

const readSetting = (path, name) => s3('GET', path, {[name]: ''})
  .catch(error => (error.status === 404 && error.code !== 'NoSuchBucket' ? {} : Promise.reject(error)));

export function openBuckets(wanted) {
  const path = objectAt(wanted)?.bucket, top = tree = path ? parent(path) : wanted === '/' ? ownTree() : wanted;
  buckets = path ? null : load(() => listBuckets(top));
  bucket = path && {path, settings: Object.keys(SETTINGS).map(name => [name, load(() => readSetting(path, name))])};
}

const create = () => dialog({
  title: 'New bucket', action: 'Create bucket',
  body: () => html`<label>Name<input name="name" required pattern="[^\\/]+" autocomplete="off"></label>`,
  async submit(data) {
    const path = below(tree, data.get('name'));
    await s3('PUT', path);
    location.hash = address('buckets', path);
  },
});

function settingCard([name, current]) {
  const {title, purpose, summary, fields, body} = SETTINGS[name], {path} = bucket;
  const change = () => dialog({
    title: `${title} of ${lastName(path)}`, action: 'Save', body: () => fields(current.value, path),
    async submit(data) {
      const text = body(current.value, data);
      await s3(text ? 'PUT' : 'DELETE', path, {[name]: ''}, {body: text});
      await current.reload();
    },
  });
  return html`<section class="card" aria-label=${title}>
    <header><div><h2>${title}</h2><small>${purpose}</small></div>
      <button class="small" ?disabled=${!current.value} @click=${change}>Change…</button></header>
    ${loaded(current, value =>
      html`<p class="setting ${summary(value) ? 'good' : 'note'}">${summary(value) || 'Off'}</p>`)}
  </section>`;
}

const tile = path =>
  html`<a class="card name" href=${address('buckets', path)}>${icon('bucket')}<span>${lastName(path)}</span></a>`;

export const bucketsView = () => html`<header class="toolbar">
    <h1 class="path" tabindex="-1">
      <a href=${address('buckets', tree)}>Buckets${tree === ownTree() ? '' : ` of ${lastName(tree)}`}</a>
      ${bucket ? html`<span aria-hidden="true">/</span> <a>${lastName(bucket.path)}</a>` : nothing}</h1>
    ${bucket ? html`<a class="button" href=${address('files', bucket.path)}>${icon('directory')}Show the files</a>`
      : may('c', tree) ? html`<button class="primary" @click=${create}>${icon('plus')}New bucket</button>` : nothing}
  </header>
  ${bucket ? html`<div class="cards">${bucket.settings.map(settingCard)}</div>`
    : loaded(buckets, paths => (paths.length ? html`<div class="cards directory">${paths.map(tile)}</div>`
      : html`<p class="card empty">There are none.</p>`))}`;
