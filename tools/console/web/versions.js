// The versions that S3 keeps of an object.
import {html, nothing} from './lib/lit-html.js';
import {objectAt, presign, s3, textOf} from './s3.js';
import {inSnapshot, may} from './state.js';
import {below, date, lastName, parent, size} from './text.js';
import {complain, dialog, download, iconButton, toast} from './widgets.js';

const VERSIONS_SHOWN = 100;

// By key, and the latest first.
async function list(bucket, prefix, max, more = {}) {
  const query = {versions: '', prefix, 'max-keys': max, 'encoding-type': 'url', ...more};
  const {xml} = await s3('GET', bucket, query);
  const versions = [...xml.querySelectorAll('Version, DeleteMarker')].map(one => ({
    path: below(bucket, decodeURIComponent(textOf(one, 'Key'))), id: textOf(one, 'VersionId'),
    latest: textOf(one, 'IsLatest') === 'true', deleted: one.localName === 'DeleteMarker',
    size: Number(textOf(one, 'Size')), mtime: Date.parse(textOf(one, 'LastModified')) / 1000}));
  return {versions, more: textOf(xml, 'IsTruncated') === 'true'};
}

export async function versionsOf(path) {
  const object = objectAt(path);
  if (!object?.key || inSnapshot(path)) return [];
  const {versions} = await list(object.bucket, object.key, VERSIONS_SHOWN, {delimiter: '/'});
  return versions.filter(one => one.path === path);
}

export const linkTo = ({path, id}, more) => presign('GET', path, {versionId: id, ...more});

export const downloadVersion = version => linkTo(version, {'response-content-disposition': 'attachment'})
  .then(link => download(link, lastName(version.path)), complain);

// As a copy, so that the versions in between stay.
async function restore({path, id}, changed) {
  const {name, key} = objectAt(path), source = key.split('/').map(encodeURIComponent).join('/');
  await s3('PUT', path, {'x-amz-copy-source': `/${encodeURIComponent(name)}/${source}?versionId=${id}`});
  toast(`Restored ${lastName(path)}`, {level: 'good'});
  await changed();
}

const askToRestore = (version, changed) => dialog({
  title: `Restore ${lastName(version.path)}?`, action: 'Restore', submit: () => restore(version, changed),
  body: () => html`<p>The version of ${date(version.mtime * 1000)} becomes the current one. The others stay, as long as
    versioning is on.</p>`,
});

const tools = (version, changed) => [iconButton('download', 'Download this version', () => downloadVersion(version)),
  may('w', version.path)
    ? iconButton('restore', 'Restore this version', () => askToRestore(version, changed)) : nothing];

// `shown`: the version in the preview, unless that is the current one.
export function versionsView(versions, shown, show, changed) {
  if (!(versions?.length > 1)) return nothing;
  const row = version => (version.deleted
    ? html`<li><span class="muted">${date(version.mtime * 1000)}</span><small>deleted</small></li>`
    : html`<li><button class="name" aria-pressed=${shown ? version === shown : version.latest}
        @click=${() => show(version)}>${date(version.mtime * 1000)}<small>${size(version.size)}</small></button>
      ${version.latest ? html`<span class="pill good">current</span>` : tools(version, changed)}</li>`);
  return html`<section aria-label="Versions">
    <header><h2>${versions.length < VERSIONS_SHOWN ? 'Versions' : 'The latest versions'}</h2></header>
    <ul class="items">${versions.map(row)}</ul></section>`;
}

// These objects are not in the trash. Those of subdirectories are included, which may have been deleted, too.
export async function showDeletedObjects(directory, changed) {
  const {bucket, key} = objectAt(directory), prefix = key && `${key}/`;
  const [own, all] = await Promise.all([list(bucket, prefix, 1000, {delimiter: '/'}), list(bucket, prefix, 1000)]);
  const versions = [...own.versions, ...all.versions.filter(one => parent(one.path) !== directory)], {more} = all;
  const gone = versions.filter(one => one.latest && one.deleted)
    .flatMap(({path}) => versions.find(one => one.path === path && !one.deleted) ?? []);
  dialog({title: 'Deleted objects with versions', body: () => html`<ul class="items">${gone.map(version => html`
      <li><span>${version.path.slice(directory.length + 1)}</span><small>${size(version.size)}</small>
        ${tools(version, changed)}</li>`)}</ul>
    <p class="muted">${more ? 'Only the first 1,000 versions were read.' : gone.length ? '' : 'There are none.'}</p>`});
}
