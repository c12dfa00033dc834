// The view of used space and quotas.
import {get, post} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {table} from './rules.js';
import {tenantCard} from './tenants.js';
import {administers, load, may, ownTree, state} from './state.js';
import {address, counted, exactSize, number, size} from './text.js';
import {dialog, field, gauge, icon, loaded} from './widgets.js';

let quotas = null, home = null, tenant = null;

export const measure = async path => (await get('du', {arg: path})).totals[0];
// That of a tenant's tree is for the administrators of the cluster.
export const maySetQuota = path => may('a') || (may('a', path) && path !== ownTree());

export function openUsage() {
  const {session} = state;
  quotas = load(() => get('quota/list'));
  home = session.home && load(() => measure(session.home));
  tenant = session.tenant && administers() && load(() => get('tenant/list'));
}

export const changeQuota = ({path, bytes_max: bytes, files_max: files}, changed) => dialog({
  title: path ? `Quota of ${path}` : 'New quota', action: 'Save',
  body: () => html`${path ? nothing : field('Directory', 'path', ownTree())}
    <div class="row">${field('Space, such as 500GiB', 'bytes', exactSize(bytes), 'no limit')}
      ${field('Files and directories', 'files', files, 'no limit')}</div>`,
  submit: data => post('quota/set',
    {arg: path ?? data.get('path'), bytes: data.get('bytes') || 'none', files: data.get('files') || 'none'})
      .then(changed),
});

const quotaRow = quota => html`<tr><th scope="row"><a href=${address('files', quota.path)}>${quota.path}</a></th>
  <td>${gauge(quota.bytes, quota.bytes_max, size)}</td>
  <td class="wide">${gauge(quota.files, quota.files_max, number)}</td>
  <td class="buttons">${maySetQuota(quota.path) ? html`<button class="small" aria-label="Change ${quota.path}"
    @click=${() => changeQuota(quota, quotas.reload)}>Change…</button>` : nothing}</td></tr>`;

const homeCard = ({path, bytes, files}) => html`<section class="card" aria-label="Your home">
  <header><div><h2>Your home</h2><small>${path}</small></div></header>
  <p class="gauge"><span><b>${size(bytes)}</b> in ${counted(files, 'file')}</span></p></section>`;

export const usageView = () => html`<h1 tabindex="-1">Usage</h1>
  ${tenant ? loaded(tenant, ({tenants}) => tenants.map(one => tenantCard(one))) : nothing}
  ${home ? loaded(home, homeCard) : nothing}
  <section class="card" aria-label="Quotas">
    <header><div><h2>Quotas</h2><small>Limit the space and the files below a directory</small></div>
      ${administers()
        ? html`<button @click=${() => changeQuota({}, quotas.reload)}>${icon('plus')}New quota</button>` : nothing}
    </header>
    ${loaded(quotas, list => table(['Directory', 'Space', 'Files'], list.quotas, quotaRow))}
  </section>`;
