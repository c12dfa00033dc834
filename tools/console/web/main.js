// The frame of the page: signing in and out, and which view is shown.
import {accessView, loadAccess} from './access.js';
import {get, post, request, signInAs, whenSignedOut} from './api.js';
import {bucketsView, openBuckets} from './buckets.js';
import {finishDeletions} from './deletion.js';
import {filesView, openDirectory} from './files.js';
import {health} from './health.js';
import {jobsView, openJobs} from './jobs.js';
import {ledgerView, openLedger} from './ledger.js';
import {html, nothing, render} from './lib/lit-html.js';
import {follow} from './live.js';
import {overviewView} from './overview.js';
import {administers, drawWith, focusOn, may, ownTree, seesCluster, state, update} from './state.js';
import {openTenants, tenantsView} from './tenants.js';
import {address, below, shortId} from './text.js';
import {openTrash, trashView} from './trash.js';
import {cancelUploads, uploadsView} from './uploads.js';
import {openUsage, usageView} from './usage.js';
import {LIFETIMES, closeDialog, complain, explain, iconButton, select, toasts} from './widgets.js';

const VIEWS = [
  {name: '', title: 'Overview', draw: overviewView, offered: seesCluster},
  {name: 'files', title: 'Files', draw: filesView, open: openDirectory},
  {name: 'trash', title: 'Trash', draw: trashView, open: openTrash},
  {name: 'buckets', title: 'Buckets', draw: bucketsView, open: openBuckets, offered: administers},
  {name: 'usage', title: 'Usage', draw: usageView, open: openUsage},
  {name: 'tenants', title: 'Tenants', draw: tenantsView, open: openTenants, offered: () => may('a')},
  {name: 'access', title: 'Access', draw: accessView, open: loadAccess,
    offered: () => state.session.manages_keys || administers()},
  {name: 'ledger', title: 'Ledger', draw: ledgerView, open: openLedger, offered: administers},
  {name: 'jobs', title: 'Jobs', draw: jobsView, open: openJobs, offered: () => may('r')},
];
const offered = () => VIEWS.filter(one => one.offered?.() ?? true);
let view = VIEWS[0];

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

const start = () => (!may('r') && state.session.home) || ownTree();
const link = ({name}) => (['files', 'trash'].includes(name) ? address(name, start()) : `#/${name}`);

function route() {
  if (!state.session) return;
  const [name = '', ...names] = location.hash.split('/').slice(1).filter(Boolean).map(decode);
  view = offered().find(one => one.name === name) ?? offered()[0];
  if (view.name !== name) history.replaceState(null, '', link(view));
  const path = view.name === name ? `/${names.join('/')}` : start();
  view.open?.(`${path}/`.startsWith(below(ownTree(), '')) ? path : ownTree());
  update();
  focusOn('h1');
}

function begin(session, notice = '') {
  update({session, notice, overview: null, events: [], history: null, node: null, preview: null,
    failure: '', toasts: []});
  closeDialog();
  cancelUploads();
  follow();
  route();
}

const refuse = error => begin(null, explain(error));

async function signIn(event) {
  event.preventDefault();
  const {key, secret, expires} = Object.fromEntries(new FormData(event.target));
  const headers = {Authorization: `Bearer ${key.replace(/[^\w-]/g, '')}`};
  await (secret ? signInAs(key.trim(), secret, expires) : request('POST', 'session', {expires}, {headers}))
    .then(begin, refuse);
}

function visitProvider() {
  sessionStorage.place = location.hash;
  post('provider').then(({url}) => location.assign(url), refuse);
}

// The provider sends the browser back to this page, with its response in the query.
async function resume() {
  const response = Object.fromEntries(new URLSearchParams(location.search));
  if (response.state) {
    history.replaceState(null, '', location.pathname + (sessionStorage.place ?? ''));
    await request('PUT', 'provider',
      {state: response.state, code: response.code, iss: response.iss, error: response.error});
  }
  return get('session').catch(error => (error.status === 401 ? null : Promise.reject(error)));
}

async function readKeyFile({target}) {
  target.form.elements.key.type = 'password';
  target.form.elements.key.value = await target.files[0].slice(0, 1000).text();
  target.value = target.form.elements.secret.value = '';
  target.form.requestSubmit();
}

async function signOut() {
  await finishDeletions();
  // The next person starts in their own files.
  history.replaceState(null, '', location.pathname);
  await request('DELETE', 'session').then(() => begin(null),
    error => (error.message.startsWith('signed out') ? refuse : complain)(error));
}

function switchTheme() {
  const root = document.documentElement, system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  root.dataset.theme = localStorage.theme = root.dataset.theme ? '' : system === 'dark' ? 'light' : 'dark';
}

const signInView = () => html`<main class="entrance"><form class="card" @submit=${signIn}>
  <img src="icon.svg" alt="" width="64" height="64">
  <h1>VortexNetFS</h1>
  ${state.issuer ? html`<button type="button" class="primary" @click=${visitProvider}>
    Sign in with ${new URL(state.issuer).hostname}</button><small class="divider">or</small>` : nothing}
  <label>User or access key
    <input name="key" autocomplete="username" autocapitalize="none" spellcheck="false" required autofocus
           @input=${({target}) => { target.type = target.value.trim().startsWith('vxkey') ? 'password' : 'text'; }}></label>
  <label>Password or secret key
    <input name="secret" type="password" placeholder="not needed with vxkey1…" autocomplete="current-password"></label>
  <label>Stay signed in for${select('expires', LIFETIMES, '12h')}</label>
  ${state.notice ? html`<p class="problem" role="alert">${state.notice}</p>` : nothing}
  <button class=${state.issuer ? '' : 'primary'}>Sign in</button>
  <button type="button" @click=${event => event.target.form.elements.file.click()}>Use a key file…</button>
  <input name="file" type="file" hidden @change=${readKeyFile}>
  <details><summary>Where is the first key?</summary><small>Use the root access key with its secret key, or
    <code>root.key</code> in the data directory of the node that created the cluster. If that file is encrypted,
    <code>vortex-node unseal</code> prints it.</small></details>
  ${isSecureContext ? nothing
    : html`<small>This connection is not encrypted: others in the network can read the key.</small>`}
</form></main>`;

function frame() {
  const {level, word} = health(), {session, overview} = state;
  return html`<header class="bar">
      <a class="brand" href="#/"><img src="icon.svg" alt="" width="26" height="26"><span>VortexNetFS</span></a>
      <nav aria-label="Views">${offered().map(one => html`
        <a href=${link(one)} aria-current=${one === view ? 'page' : nothing}>${one.title}</a>`)}</nav>
      ${seesCluster() ? html`<span class="pill ${level}" role="status">${word}</span>` : nothing}
      <small class="wide">${overview ? `cluster ${shortId(overview.status.cluster_id)} · ` : ''}
        ${session.user || `key ${session.label || shortId(session.key)}`}</small>
      ${iconButton('theme', 'Switch between light and dark', switchTheme)}${iconButton('leave', 'Sign out', signOut)}
    </header>
    <main class="stack">${view.draw()}</main>
    <div class="corner">${uploadsView()}${toasts()}</div>`;
}

drawWith(() => {
  document.title = state.session ? `${seesCluster() ? health().word : view.title} · VortexNetFS` : 'VortexNetFS';
  render(state.session ? frame() : state.session === null ? signInView() : nothing, document.getElementById('page'));
});
document.documentElement.dataset.theme = localStorage.theme ?? '';
addEventListener('hashchange', route);
whenSignedOut(() => state.session && begin(null, 'Your session has ended. Sign in again.'));
get('provider').then(update, () => {});
resume().then(begin, refuse);
