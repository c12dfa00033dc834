// Beside the list of files: the quotas, the policy and the snapshots of the directory.
import {get, post} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {keepsVersions, objectAt} from './s3.js';
import {inSnapshot, load, may, state} from './state.js';
import {address, capital, counted, date, number, parseTime, period, size} from './text.js';
import {changeQuota, maySetQuota} from './usage.js';
import {showDeletedObjects} from './versions.js';
import {checkbox, complain, dialog, facts, field, gauge, icon, iconButton, loaded, select} from './widgets.js';

const COMPRESSIONS = [['none', 'none'], ['lz4', 'lz4 (fast)'], ['lz4-high', 'lz4-high (smaller)']];
const TRASH_TIMES = [['0', 'no time'], ['1h', '1 hour'], ['1d', '1 day'], ['7d', '7 days'], ['30d', '30 days'],
  ['inherit', 'as in the directory above']];

export const inspectDirectory = path => (may('r', path) && !inSnapshot(path) ? {
  path, versioned: load(() => keepsVersions(path)), policy: load(() => get('policy/get', {arg: path})),
  quotas: load(() => get('quota/get', {arg: path})), snapshots: load(() => get('snapshot/list', {arg: path})),
} : null);

const trashTime = policy => (policy.trash_s ? period(policy.trash_s) : 'no time');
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

const maySetAudit = policy => may('a', policy.path) && !policy.audit_inherited;

const changePolicy = (policy, changed) => dialog({
  title: `Policy of ${policy.path}`, action: 'Save',
  body: () => html`<p>It applies to new files in this directory and below it, unless a subdirectory has its own value.</p>
    <div class="row">
      <label>Copies<input name="replicas" type="number" min="1" value=${policy.replicas} required></label>
      <label>Durable before success
        <input name="min-replicas" type="number" min="1" value=${policy.min_replicas} required></label>
      <label>Compression${select('compression', COMPRESSIONS, setting(policy, 'compression'))}</label>
    </div>
    <label>Erasure code, such as 4+2, or none<input name="code" value=${policy.code} required></label>
    ${field('Disk class or tier for new data, or any', 'class', policy.class)}
    ${field('Classes for older data, such as 30d:hdd,180d:cold, or none', 'after', policy.after)}
    <label>Keep deleted files in the trash for
      ${select('trash', [['', `${trashTime(policy)} (unchanged)`], ...TRASH_TIMES], '')}</label>
    ${may('a') ? field('Schedule of snapshots, such as 1h:24,1d:7, or none', 'snapshots', policy.snapshots) : nothing}
    ${maySetAudit(policy) ? checkbox('Record every change in the ledger', 'audit', policy.audit) : nothing}`,
  async submit(data) {
    // What is not changed stays inherited.
    const audit = data.has('audit');
    data.set('audit', !maySetAudit(policy) || audit === Boolean(policy.audit) ? '' : audit ? 'on' : 'off');
    const shown = {...policy, 'min-replicas': policy.min_replicas, compression: setting(policy, 'compression')};
    const settings = [...data].filter(([name, value]) => value && value !== `${shown[name]}`).map(pair => pair.join('='));
    if (!settings.length) return;
    const now = await post('policy/set', {arg: [policy.path, ...settings]});
    await changed();
    if (now.code !== policy.code && now.chunks_tolerate) explainCode(now);
  },
});

const takeSnapshot = ({path, snapshots}) => dialog({
  title: `Snapshot of ${path}`, action: 'Take snapshot', body: () => field('Name', 'name', '', 'the current time'),
  submit: data => post('snapshot/create', {arg: [path, data.get('name') || false]}).then(snapshots.reload),
});

const deleteSnapshot = ({path, snapshots}, name) => dialog({
  title: `Delete the snapshot ${name}?`, action: 'Delete', danger: true,
  body: () => html`<p>What only this snapshot contains is lost.</p>`,
  submit: () => post('snapshot/delete', {arg: [path, name]}).then(snapshots.reload),
});

const part = (title, action, click, content) => html`<section aria-label=${title}>
  <header><h2>${title}</h2>${action ? html`<button class="small" @click=${click}>${action}</button>` : nothing}</header>
  ${content}</section>`;

function quotaPart({path, quotas}) {
  const own = quotas.value?.quotas.find(quota => quota.path === path) ?? {path};
  const one = quota => html`${quota === own ? nothing : html`<small>Shared with all of ${quota.path}</small>`}
    <div class="row">${gauge(quota.bytes, quota.bytes_max, size)}
      ${quota.files_max === null ? nothing : gauge(quota.files, quota.files_max, number, 'files')}</div>`;
  return part('Quota', quotas.value && maySetQuota(path) && 'Set…', () => changeQuota(own, quotas.reload),
    loaded(quotas, list => (list.quotas.length ? list.quotas.map(one) : html`<small>No quota applies.</small>`)));
}

const policyPart = ({path, policy}) => part('Policy', policy.value && may('w', path) && may('m', path) && 'Change…',
  () => changePolicy(policy.value, policy.reload), loaded(policy, now => facts([
    ['Copies', now.replicas], ['Durable before success', now.min_replicas],
    ['Compression', setting(now, 'compression')],
    ['Chunk size', setting(now, 'chunk')], ['Erasure code', now.code], ['Kept in the trash for', trashTime(now)],
    ['Disk class or tier', now.class], ['For older data', now.after],
    ['Schedule of snapshots', now.snapshots], ['Changes in the ledger', now.audit ? 'yes' : 'no']])));

function snapshotPart(directory) {
  const row = ({name, path, created}) => html`<li><a href=${address('files', path)}>${name}</a>
    <small>${date(parseTime(created))}</small>${may('m', directory.path) && !state.session.tenant
      ? iconButton('trash', `Delete the snapshot ${name}`, () => deleteSnapshot(directory, name)) : nothing}</li>`;
  return part('Snapshots', may('a') && 'Take…', () => takeSnapshot(directory),
    loaded(directory.snapshots, ({snapshots}) =>
      (snapshots.length ? html`<ul class="items">${snapshots.map(row)}</ul>` : html`<small>There are none.</small>`)));
}

export function directoryView(directory, changed) {
  if (!directory) return html`<p class="empty">Select a file to see its details.</p>`;
  const {path, versioned} = directory;
  const link = (view, symbol, text) =>
    html`<a class="button small" href=${address(view, path)}>${icon(symbol)}${text}</a>`;
  return html`${quotaPart(directory)}${policyPart(directory)}${snapshotPart(directory)}
    <section class="row">${link('trash', 'trash', 'Trash')}
      ${versioned.value ? html`<button class="small" @click=${() => showDeletedObjects(path, changed).catch(complain)}>
        ${icon('restore')}Deleted objects…</button>` : nothing}
      ${may('a', path) ? link('ledger', 'text', 'History') : nothing}
      ${may('a', path) && objectAt(path)?.key === '' ? link('buckets', 'bucket', 'Settings') : nothing}</section>`;
}
