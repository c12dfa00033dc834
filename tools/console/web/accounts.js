// Users and groups, as a part of the view of access.
import {base64, get, post, request, signInAs} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {follow} from './live.js';
import {ruleChip, ruleFields, rulesIn, table} from './rules.js';
import {administers, state, treeOf, update} from './state.js';
import {below, lastName} from './text.js';
import {checkbox, dialog, field, icon} from './widgets.js';

let users = null, groups = null;
export const userNames = () => users?.map(user => user.name) ?? [];

export const tenantOf = name => name?.match(/^(.*)\//)?.[1] ?? state.session.tenant;
export const forgetAccounts = () => { users = groups = null; };

export async function loadAccounts() {
  [{users}, {groups}] = await Promise.all([get('user/list'), get('group/list')]);
}

const withPassword = (command, parameters, password, old) => request('POST', command, parameters, {headers: {
  ...password && {'X-Vortex-Password': base64(password)}, ...old && {'X-Vortex-Old-Password': base64(old)}}});

const passwordField = (label, required) => html`<label>${label}
  <input name="password" type="password" minlength="8" autocomplete="new-password" ?required=${required}></label>`;

const userFields = (user, tree) => html`${passwordField(user.password ? 'New password' : 'Password', false)}
  <div class="row">${field('Home', 'home', user.home, below(tree, 'home/ada'))}
    ${field('Groups', 'groups', user.groups?.map(lastName).join(','), 'separated by commas')}</div>
  ${user.name ? checkbox('Disabled: refuse the password and all keys', 'disable', user.disabled) : nothing}`;

const qualified = (tenant, name) => (tenant && !name.includes('/') ? `${tenant}/${name}` : name);

// An account without a name is created. People need not type the tenant before names.
export function editAccount(kind, account, reload, tenant = tenantOf(account.name)) {
  const exists = Boolean(account.name), tree = treeOf(tenant);
  const fields = ruleFields(account.rules ?? [], {tree, admin: `May administer ${tenant || 'the cluster'}`});
  dialog({
    title: exists ? `Change ${account.name}` : `New ${kind}${tenant && ` of ${tenant}`}`,
    action: exists ? 'Save' : `Create ${kind}`,
    body: redraw => html`${exists ? nothing : html`<label>Name<input name="name" required autocomplete="off"></label>`}
      ${kind === 'user' ? userFields(account, tree) : nothing}${fields(redraw)}`,
    async submit(data) {
      const name = account.name ?? qualified(tenant, data.get('name'));
      const parameters = {arg: [name, ...rulesIn(data, treeOf(tenantOf(name)))], 'no-rules': exists};
      if (kind === 'user') {
        const names = data.get('groups').split(/[\s,]+/).filter(Boolean).map(one => qualified(tenantOf(name), one));
        Object.assign(parameters, {home: data.get('home'), groups: names.join(',')});
        if (exists) parameters[data.has('disable') ? 'disable' : 'enable'] = true;
      }
      await withPassword(`${kind}/${exists ? 'set' : 'create'}`, parameters, data.get('password'));
      await reload();
    },
  });
}

const remove = (kind, {name}, reload) => dialog({
  title: `Remove ${name}?`, action: 'Remove', danger: true,
  body: () => html`<p>${kind === 'user' ? 'All keys of this user are revoked. The files stay.'
    : 'Its users lose its rights.'}</p>`,
  submit: () => post(`${kind}/remove`, {arg: name}).then(reload),
});

export const changePassword = () => dialog({
  title: 'Change your password', action: 'Change password',
  body: () => html`<label>Old password
      <input name="old" type="password" autocomplete="current-password" ?required=${!administers()}></label>
    ${passwordField('New password', true)}
    <p>Other sessions and shared links of the old password end.</p>`,
  submit: data => withPassword('user/set', {arg: state.session.user}, data.get('password'), data.get('old'))
    .then(() => signInAs(state.session.user, data.get('password'))).then(session => update({session})).then(follow),
});

function section(kind, title, explanation, accounts, reload) {
  const row = account => html`<tr>
    <th scope="row">${account.name} ${account.disabled ? html`<span class="pill warning">disabled</span>` : nothing}<br>
      <small>id ${account.uid ?? account.gid}${account.provider ? ' · OpenID Connect' : ''}</small></th>
    <td>${[...(account.home ? [`rw:${account.home}`] : []), ...account.rules].map(ruleChip)}</td>
    <td class="wide">${(account.groups ?? account.users).join(', ')}</td>
    <td class="buttons">
      <button class="small" aria-label="Change ${account.name}"
        @click=${() => editAccount(kind, account, reload)}>Change…</button>
      <button class="small" aria-label="Remove ${account.name}"
        @click=${() => remove(kind, account, reload)}>Remove…</button>
    </td></tr>`;
  return html`<section class="card" aria-label=${title}>
    <header><div><h2>${title}</h2><small>${explanation}</small></div>
      <button ?disabled=${!accounts} @click=${() => editAccount(kind, {}, reload)}>
        ${icon('plus')}New ${kind}</button></header>
    ${table(['Name', 'Rights', kind === 'user' ? 'Groups' : 'Users'], accounts, row)}
  </section>`;
}

export const accountsView = reload => [
  section('user', 'Users', 'Sign in to this console, and own the files that they create', users, reload),
  section('group', 'Groups', 'Give several users the same rights', groups, reload)];
