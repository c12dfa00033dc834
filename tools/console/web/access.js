// The view of access keys and join tokens, for administrators.
import {get, post} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {showSettings} from './settings.js';
import {parseRule, state, update} from './state.js';
import {date, parseTime} from './text.js';
import {LIFETIMES, complain, dialog, icon, select, snippet} from './widgets.js';

const RIGHTS = [['rw', 'read and write'], ['r', 'read'], ['w', 'write']];
let keys = null, tokens = null;

export async function loadAccess() {
  try {
    [{keys}, {tokens}] = await Promise.all([get('key/list'), get('token/list')]);
    keys.sort((a, b) => a.created.localeCompare(b.created));
  } catch (error) {
    complain(error);
  }
  update();
}

function createKey() {
  let count = 1;
  const rule = (_, index) => html`<div class="row">
    <label>Path<input name="path" placeholder="/photos" pattern="\\/.*"
      ?required=${index === 0} autocomplete="off"></label>
    <label>Rights${select('rights', RIGHTS, 'rw')}</label></div>`;
  dialog({
    title: 'New access key', action: 'Create key',
    body: redraw => html`<label>Label<input name="label" placeholder="backups of the laptop" autocomplete="off"></label>
      ${Array.from({length: count}, rule)}
      <div class="row"><button type="button" class="small" @click=${() => redraw(++count)}>
        ${icon('plus')}Another path</button></div>
      <label class="check"><input type="checkbox" name="admin">
        May administer the cluster, and create keys with any rights</label>`,
    async submit(data) {
      const rules = data.getAll('path')
        .flatMap((path, index) => (path ? [`${data.getAll('rights')[index]}:${path}`] : []));
      if (data.has('admin')) rules.push('a:/');
      showSettings({...await post('key/create', {arg: rules, label: data.get('label')}), rules});
      loadAccess();
    },
  });
}

const createToken = () => dialog({
  title: 'New join token', action: 'Create token',
  body: () => html`<p>A machine with this token can become a node, and then has access to all data.</p>
    <div class="row"><label>Number of nodes
      <input name="uses" type="number" min="1" max="1000" value="1" required></label>
      <label>Expires after${select('expires', LIFETIMES, '24h')}</label></div>`,
  async submit(data) {
    const {token} = await post('token/create', Object.fromEntries(data));
    dialog({title: 'Run this on the new machine', body: () =>
      snippet(`(umask 077; echo ${token} > join.token)\nvortex-node --data /srv/vortex --join join.token`)});
    loadAccess();
  },
});

const revoke = (kind, id, name, consequence) => html`
  <button class="small" aria-label="Revoke ${name}" @click=${() => dialog({
  title: `Revoke ${name}?`, action: 'Revoke', danger: true, body: () => html`<p>${consequence}</p>`,
  submit: () => post(`${kind}/revoke`, {arg: id}).then(loadAccess),
})}>Revoke…</button>`;

function ruleChip(text) {
  const {rights, path} = parseRule(text);
  const words = [...rights].map(right => ({r: 'read', w: 'write', a: 'administer'})[right]).join(', ');
  return html`<span class="chip"><code>${path}</code> ${words}</span>`;
}

function keyRow({id, label, rules, created}) {
  const own = id === state.session.key, name = label || id;
  const consequence = 'Its programs, mounts, sessions and shared links stop working within a minute.' +
    (own ? ' You are signed in with this key.' : '');
  return html`<tr><th scope="row">${label || 'no label'}
    ${own ? html`<span class="pill good">yours</span>` : nothing}<br>
      <small><code>${id}</code></small></th>
    <td>${rules.map(ruleChip)}</td><td class="wide">${date(parseTime(created))}</td>
    <td class="buttons"><button class="small" aria-label="Settings for ${name}"
        @click=${() => get('key/show', {arg: id}).then(showSettings, complain)}>Settings</button>
      ${revoke('key', id, name, consequence)}</td></tr>`;
}

const tokenRow = ({id, expires, spare, machine, uses_left: left, redeemed}) => html`<tr>
  <th scope="row"><code>${id}</code></th>
  <td>${left} left, ${redeemed} used</td>
  <td class="wide">${spare ? `never (spare of ${machine ?? 'a machine'})` : date(parseTime(expires))}</td>
  <td class="buttons">${revoke('token', id, `token ${id}`, 'Nodes that have joined with it stay members.')}</td></tr>`;

const table = (titles, rows, row) => (!rows?.length
  ? html`<p class="empty">${rows ? 'There are none.' : 'Loading…'}</p>` : html`
  <table class="access"><thead><tr><th>${titles[0]}</th><th>${titles[1]}</th><th class="wide">${titles[2]}</th>
    <th><span class="unseen">Actions</span></th></tr></thead><tbody>${rows.map(row)}</tbody></table>`);

export const accessView = () => html`<h1 tabindex="-1">Access</h1>
  <section class="card" aria-label="Access keys">
    <header><div><h2>Access keys</h2><small>For S3 clients, mounts, programs and this console</small></div>
      <button class="primary" @click=${createKey}>${icon('plus')}New key</button></header>
    ${table(['Key', 'Rights', 'Created'], keys, keyRow)}
  </section>
  <section class="card" aria-label="Join tokens">
    <header><div><h2>Join tokens</h2><small>Let new nodes join the cluster</small></div>
      <button @click=${createToken}>${icon('plus')}New token</button></header>
    ${table(['Token', 'Uses', 'Expires'], tokens, tokenRow)}
  </section>`;
