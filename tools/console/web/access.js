// The view of access keys, users and join tokens. A user who is no administrator sees only that user's keys.
import {accountsView, changePassword, forgetAccounts, loadAccounts, tenantOf, userNames} from './accounts.js';
import {get, post} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {ruleChip, ruleFields, rulesIn, table} from './rules.js';
import {showSettings, showsSecrets} from './settings.js';
import {administers, may, ownTree, state, treeOf, update} from './state.js';
import {date, parseTime} from './text.js';
import {LIFETIMES, complain, dialog, icon, select, snippet} from './widgets.js';

const KEY_LIFETIMES = [['never', 'never'], ['24h', '1 day'], ['30d', '30 days'], ['365d', '1 year']];
let keys = null, tokens = null, loadedFor = null;

export async function loadAccess() {
  if (loadedFor !== state.session) {
    [keys, loadedFor] = [null, state.session];
    forgetAccounts();
  }
  try {
    const others = [may('a') ? get('token/list') : {}, administers() && loadAccounts()];
    [{keys}, {tokens}] = await Promise.all([get('key/list'), ...others]);
    keys.sort((a, b) => a.created.localeCompare(b.created));
  } catch (error) {
    complain(error);
  }
  update();
}

// Those of a key without rules are its user's.
const settingsOf = key =>
  showSettings(key.rules.length ? key : {...key, rules: administers() ? [] : state.session.rules});

function createKey() {
  const owners = administers() ? userNames() : [];
  const fields = ruleFields([], {required: may('a') && !owners.length, tree: ownTree(),
    admin: may('a') && 'May administer the cluster, and create keys with any rights'});
  dialog({
    title: 'New access key', action: 'Create key',
    body: redraw => html`<label>Label<input name="label" placeholder="backups of the laptop" autocomplete="off"></label>
      <div class="row"><label>Expires${select('expires', KEY_LIFETIMES, 'never')}</label>
        ${owners.length ? html`<label>User${select('user', 
          [['', may('a') ? 'none' : 'you'], ...owners.map(name => [name, name])], '')}</label>`
          : nothing}</div>
      ${owners.length || !may('a')
        ? html`<small>Without a path, the key of a user has all rights of that user.</small>` : nothing}
      ${administers() || !state.session.key_expires_s ? nothing
        : html`<small>It expires on ${date(state.session.key_expires_s * 1000)} at the latest.</small>`}
      ${fields(redraw)}`,
    async submit(data) {
      const user = data.get('user') || (may('a') ? '' : state.session.user);
      const rules = rulesIn(data, treeOf(tenantOf(user)));
      const options = {label: data.get('label'), expires: data.get('expires'), user};
      settingsOf({...await post('key/create', {arg: rules, ...options}), rules, user});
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

function keyRow({id, label, rules, created, user, expires}) {
  const own = id === state.session.key, name = label || id;
  const consequence = 'Its programs, mounts, sessions and shared links stop working.' +
    (keys.some(key => key.parent === id) ? ' The keys that were created with it are revoked too.' : '') +
    (own ? ' You are signed in with this key.' : '');
  return html`<tr><th scope="row">${label || 'no label'}
    ${own ? html`<span class="pill good">yours</span>` : nothing}<br>
      <small><code>${id}</code></small></th>
    <td>${user ? html`<span class="chip">${rules.length ? 'at most' : 'all'} those of ${user}</span>` : nothing}
      ${rules.map(ruleChip)}</td>
    <td class="wide">${date(parseTime(created))}
      ${expires ? html`<br><small>expires ${date(parseTime(expires))}</small>` : nothing}</td>
    <td class="buttons">${showsSecrets() ? html`<button class="small" aria-label="Settings for ${name}"
        @click=${() => get('key/show', {arg: id}).then(settingsOf, complain)}>Settings</button>` : nothing}
      ${revoke('key', id, name, consequence)}</td></tr>`;
}

const tokenRow = ({id, expires, spare, machine, uses_left: left, redeemed}) => html`<tr>
  <th scope="row"><code>${id}</code></th>
  <td>${left} left, ${redeemed} used</td>
  <td class="wide">${spare ? `never (spare of ${machine ?? 'a machine'})` : date(parseTime(expires))}</td>
  <td class="buttons">${revoke('token', id, `token ${id}`, 'Nodes that have joined with it stay members.')}</td></tr>`;

const tokensView = () => html`<section class="card" aria-label="Join tokens">
    <header><div><h2>Join tokens</h2><small>Let new nodes join the cluster</small></div>
      <button @click=${createToken}>${icon('plus')}New token</button></header>
    ${table(['Token', 'Uses', 'Expires'], tokens, tokenRow)}
  </section>`;

const ownView = ({user, rules, groups, key_expires_s: expires}) => html`<section class="card" aria-label="Your account">
    <header><div><h2>${user}</h2>
      <small>Your rights${groups.length ? `, as a member of ${groups.join(', ')}` : ''}</small></div>
      ${expires ? nothing : html`<button @click=${changePassword}>Change password…</button>`}</header>
    <p>${rules.map(ruleChip)}</p>
  </section>`;

export const accessView = () => html`<h1 tabindex="-1">Access</h1>
  ${state.session.user ? ownView(state.session) : nothing}
  <section class="card" aria-label="Access keys">
    <header><div><h2>Access keys</h2><small>For S3 clients, mounts, programs and this console</small></div>
      <button class="primary" @click=${createKey}>${icon('plus')}New key</button></header>
    ${table(['Key', 'Rights', 'Created'], keys, keyRow)}
  </section>
  ${administers() ? accountsView(loadAccess) : nothing}${may('a') ? tokensView() : nothing}`;
