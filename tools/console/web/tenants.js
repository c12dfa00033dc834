// The view of the tenants, with their limits and usage.
import {editAccount} from './accounts.js';
import {get, post} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {load} from './state.js';
import {address, counted, exactSize, number, rate, size} from './text.js';
import {checkbox, dialog, facts, field, gauge, icon, iconButton, loaded} from './widgets.js';

let list = null;

export function openTenants() {
  list = load(() => get('tenant/list'));
}

const edit = tenant => dialog({
  title: tenant ? `Change ${tenant.name}` : 'New tenant', action: tenant ? 'Save' : 'Create tenant',
  body: () => html`${tenant ? nothing : html`<label>Name<input name="name" required autocomplete="off"></label>`}
    <div class="row">${field('Space, such as 500GiB', 'quota', exactSize(tenant?.quota_bytes), 'no limit')}
      ${field('Files and directories', 'files', tenant?.quota_files, 'no limit')}</div>
    <div class="row">
      ${field('Bytes per second, such as 100MiB', 'bandwidth', exactSize(tenant?.bytes_per_s), 'no limit')}
      ${field('Requests per second', 'requests', tenant?.requests_per_s, 'no limit')}</div>
    ${tenant ? checkbox('Disabled: refuse all its users and keys', 'disable', tenant.disabled) : nothing}`,
  async submit(data) {
    const parameters = {arg: tenant?.name ?? data.get('name')};
    for (const limit of ['quota', 'files', 'bandwidth', 'requests']) parameters[limit] = data.get(limit) || 'none';
    if (tenant) parameters[data.has('disable') ? 'disable' : 'enable'] = true;
    await post(tenant ? 'tenant/set' : 'tenant/create', parameters).finally(list.reload);
  },
});

const remove = ({name}) => dialog({
  title: `Remove ${name}?`, action: 'Remove', danger: true,
  body: () => html`<p>Its users, groups and keys are removed. No files are deleted.</p>`,
  submit: () => post('tenant/remove', {arg: name}).then(list.reload),
});

const tools = tenant => html`<div class="row">
  <a class="button small" href=${address('files', tenant.root)}>Files</a>
  <a class="button small" href=${address('buckets', tenant.root)}>Buckets</a>
  <button class="small" @click=${() => editAccount('user', {groups: ['admins']}, list.reload, tenant.name)}>
    New administrator</button>
  ${iconButton('rename', `Change ${tenant.name}`, () => edit(tenant))}
  ${iconButton('trash', `Remove ${tenant.name}`, () => remove(tenant))}</div>`;

const limit = (value, text) => (value === null ? 'no limit' : text(value));

export const tenantCard = (tenant, footer = nothing) => html`<section class="card tenant" aria-label=${tenant.name}>
  <header><div><h2>${tenant.name}</h2><small>${counted(tenant.users, 'user')} · ${tenant.root}</small></div>
    <span class="pill ${tenant.disabled ? 'warning' : 'good'}">
      ${tenant.disabled ? 'disabled' : 'active'}</span></header>
  <div class="row">${gauge(tenant.bytes, tenant.quota_bytes, size)}
    ${gauge(tenant.files, tenant.quota_files, number, (tenant.quota_files ?? tenant.files) === 1 ? 'file' : 'files')}</div>
  ${facts([['Requests', `${number(tenant.requests)} (${number(tenant.throttled)} throttled)`],
    ['Transferred', `${size(tenant.bytes_in)} in, ${size(tenant.bytes_out)} out`],
    ['Requests per second', limit(tenant.requests_per_s, number)], ['Bandwidth', limit(tenant.bytes_per_s, rate)]])}
  ${footer}</section>`;

export const tenantsView = () => html`<header class="toolbar"><h1 tabindex="-1">Tenants</h1>
    <button class="primary" @click=${() => edit(null)}>${icon('plus')}New tenant</button></header>
  ${loaded(list, ({tenants}) => (tenants.length
    ? html`<div class="cards">${tenants.map(one => tenantCard(one, tools(one)))}</div>`
    : html`<p class="card empty">A tenant has its own files, buckets, users and limits,
      and sees nothing of others.</p>`))}`;
