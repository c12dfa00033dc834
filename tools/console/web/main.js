// The frame of the page: signing in and out, and which view is shown.
import {accessView, loadAccess} from './access.js';
import {base64, get, request, whenSignedOut} from './api.js';
import {finishDeletions} from './deletion.js';
import {filesView, openDirectory} from './files.js';
import {health} from './health.js';
import {html, nothing, render} from './lib/lit-html.js';
import {follow} from './live.js';
import {overviewView} from './overview.js';
import {drawWith, focusOn, may, state, update} from './state.js';
import {address, shortId} from './text.js';
import {openTrash, trashView} from './trash.js';
import {cancelUploads, uploadsView} from './uploads.js';
import {LIFETIMES, closeDialog, complain, explain, iconButton, select, toasts} from './widgets.js';

const VIEWS = [
  {name: '', title: 'Overview', draw: overviewView, offered: () => !state.session.user || may('r')},
  {name: 'files', title: 'Files', draw: filesView, open: openDirectory},
  {name: 'trash', title: 'Trash', draw: trashView, open: openTrash},
  {name: 'access', title: 'Access', draw: accessView, open: loadAccess, offered: () => state.session.manages_keys},
];
// Users come for their files, and need not know of nodes.
const offered = () => VIEWS.filter(one => one.offered?.() ?? true);
let view = VIEWS[0];

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function route() {
  if (!state.session) return;
  const [name = '', ...path] = location.hash.split('/').slice(1).filter(Boolean).map(decode);
  view = offered().find(one => one.name === name) ?? offered()[0];
  const {home} = state.session;
  if (home && view.name !== name) return location.replace(address('files', home));
  view.open?.(`/${path.join('/')}`);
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

async function signIn(event) {
  event.preventDefault();
  const {key, secret, expires} = Object.fromEntries(new FormData(event.target));
  const login = base64(`${key.trim()}:${secret}`);
  const headers = {Authorization: secret ? `Login ${login}` : `Bearer ${key.replace(/[^\w-]/g, '')}`};
  await request('POST', 'session', {expires}, {headers}).then(begin, error => update({notice: explain(error)}));
}

async function readKeyFile({target}) {
  target.form.elements.key.type = 'password';
  target.form.elements.key.value = await target.files[0].slice(0, 1000).text();
  target.value = target.form.elements.secret.value = '';
  target.form.requestSubmit();
}

const signOut = () => finishDeletions().then(() => request('DELETE', 'session')).then(() => begin(null), complain);

function switchTheme() {
  const root = document.documentElement, system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  root.dataset.theme = localStorage.theme = root.dataset.theme ? '' : system === 'dark' ? 'light' : 'dark';
}

const signInView = () => html`<main class="entrance"><form class="card" @submit=${signIn}>
  <img src="icon.svg" alt="" width="64" height="64">
  <h1>VortexNetFS</h1>
  <p class="muted">Sign in with your name and password, with the root access key and its secret key, or with a key
    <code>vxkey1…</code> alone. The first one is <code>root.key</code> in the data directory of the node that created the cluster.
    If it is encrypted, <code>vortex-node unseal</code> prints it.</p>
  <label>User or access key
    <input name="key" autocomplete="username" autocapitalize="none" spellcheck="false" required autofocus
           @input=${({target}) => { target.type = target.value.trim().startsWith('vxkey') ? 'password' : 'text'; }}></label>
  <label>Password or secret key
    <input name="secret" type="password" placeholder="not needed with vxkey1…" autocomplete="current-password"></label>
  <label>Stay signed in for${select('expires', LIFETIMES, '12h')}</label>
  ${state.notice ? html`<p class="problem" role="alert">${state.notice}</p>` : nothing}
  <button class="primary">Sign in</button>
  <button type="button" @click=${event => event.target.form.elements.file.click()}>Use a key file…</button>
  <input name="file" type="file" hidden @change=${readKeyFile}>
  ${isSecureContext ? nothing
    : html`<small>This connection is not encrypted: others in the network can read the key.</small>`}
</form></main>`;

const link = ({name}) => (['files', 'trash'].includes(name) && state.session.home && !may('r')
  ? address(name, state.session.home) : `#/${name}`);

function frame() {
  const {level, word} = health(), {session, overview} = state;
  return html`<header class="bar">
      <a class="brand" href="#/"><img src="icon.svg" alt="" width="26" height="26"><span>VortexNetFS</span></a>
      <nav aria-label="Views">${offered().map(one => html`
        <a href=${link(one)} aria-current=${one === view ? 'page' : nothing}>${one.title}</a>`)}</nav>
      <span class="pill ${level}" role="status">${word}</span>
      <small class="wide">${overview ? `cluster ${shortId(overview.status.cluster_id)} · ` : ''}
        ${session.user || `key ${session.label || shortId(session.key)}`}</small>
      ${iconButton('theme', 'Switch between light and dark', switchTheme)}${iconButton('leave', 'Sign out', signOut)}
    </header>
    <main class="stack">${view.draw()}</main>
    <div class="corner">${uploadsView()}${toasts()}</div>`;
}

drawWith(() => {
  document.title = state.session ? `${health().word} · VortexNetFS` : 'VortexNetFS';
  render(state.session ? frame() : state.session === null ? signInView() : nothing, document.getElementById('page'));
});
document.documentElement.dataset.theme = localStorage.theme ?? '';
addEventListener('hashchange', route);
whenSignedOut(() => state.session && begin(null, 'Your session has ended. Sign in again.'));
get('session').then(begin, error => begin(null, error.status === 401 ? '' : explain(error)));
