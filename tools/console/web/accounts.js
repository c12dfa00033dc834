// Users and groups, as a part of the view of access.
import {base64, get, post, request} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {ruleChip, ruleFields, rulesIn, table} from './rules.js';
import {state} from './state.js';
import {dialog, icon} from './widgets.js';

let users = null, groups = null;
export const userNames = () => users?.map(user => user.name) ?? [];

export async function loadAccounts() {
  [{users}, {groups}] = await Promise.all([get('user/list'), get('group/list')]);
}

const withPassword = (command, parameters, password) =>
  request('POST', command, parameters, {headers: password ? {'X-Vortex-Password': base64(password)} : {}});

const passwordField = (label, required) => html`<label>${label}
  <input name="password" type="password" minlength="8" autocomplete="new-password" ?required=${required}></label>`;

const userFields = user => html`${passwordField(user?.password ? 'New password' : 'Password', false)}
  <div class="row">
    <label>Home<input name="home" value=${user?.home ?? ''} placeholder="/home/ada" pattern="\\/.+" autocomplete="off"></label>
    <label>Groups<input name="groups" value=${user?.groups.join(',') ?? ''} autocomplete="off"
      placeholder=${groups.map(group => group.name).join(',')}></label></div>
  ${user ? html`<label class="check"><input type="checkbox" name="disable" ?checked=${user.disabled}>
    Disabled: refuse the password and all keys</label>` : nothing}`;

function edit(kind, account, reload) {
  const fields = ruleFields(account?.rules ?? [], {admin: 'May administer the cluster'});
  dialog({
    title: account ? `Change ${account.name}` : `New ${kind}`, action: account ? 'Save' : `Create ${kind}`,
    body: redraw => html`${account ? nothing : html`<label>Name<input name="name" required autocomplete="off"></label>`}
      ${kind === 'user' ? userFields(account) : nothing}${fields(redraw)}`,
    async submit(data) {
      const parameters = {arg: [account?.name ?? data.get('name'), ...rulesIn(data)], 'no-rules': Boolean(account)};
      if (kind === 'user') Object.assign(parameters, {home: data.get('home'), groups: data.get('groups').replace(/\s/g, '')});
      if (kind === 'user' && account) parameters[data.has('disable') ? 'disable' : 'enable'] = true;
      await withPassword(`${kind}/${account ? 'set' : 'create'}`, parameters, data.get('password'));
      await reload();
    },
  });
}

const remove = (kind, {name}, reload) => dialog({
  title: `Remove ${name}?`, action: 'Remove', danger: true,
  body: () => html`<p>${kind === 'user' ? 'All keys of this user are revoked. The files stay.' : 'Its users lose its rights.'}</p>`,
  submit: () => post(`${kind}/remove`, {arg: name}).then(reload),
});

export const changePassword = () => dialog({
  title: 'Change your password', action: 'Change password',
  body: () => html`${passwordField('New password', true)}<p>Sessions and shared links of the old password end.</p>`,
  submit: data => withPassword('user/set', {arg: state.session.user}, data.get('password')),
});

function section(kind, title, explanation, accounts, reload) {
  const row = account => html`<tr>
    <th scope="row">${account.name} ${account.disabled ? html`<span class="pill warning">disabled</span>` : nothing}<br>
      <small>id ${account.uid ?? account.gid}</small></th>
    <td>${[...(account.home ? [`rw:${account.home}`] : []), ...account.rules].map(ruleChip)}</td>
    <td class="wide">${(account.groups ?? account.users).join(', ')}</td>
    <td class="buttons">
      <button class="small" aria-label="Change ${account.name}" @click=${() => edit(kind, account, reload)}>Change…</button>
      <button class="small" aria-label="Remove ${account.name}" @click=${() => remove(kind, account, reload)}>Remove…</button>
    </td></tr>`;
  return html`<section class="card" aria-label=${title}>
    <header><div><h2>${title}</h2><small>${explanation}</small></div>
      <button ?disabled=${!accounts} @click=${() => edit(kind, null, reload)}>${icon('plus')}New ${kind}</button></header>
    ${table(['Name', 'Rights', kind === 'user' ? 'Groups' : 'Users'], accounts, row)}
  </section>`;
}

export const accountsView = reload => [
  section('user', 'Users', 'Sign in with a password, and own the files that they create', users, reload),
  section('group', 'Groups', 'Give several users the same rights', groups, reload)];
