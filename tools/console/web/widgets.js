// Icons, messages, dialogs and other parts that all views use.
import {html, nothing, render} from './lib/lit-html.js';
import {ownTree, state, update} from './state.js';
import {address, below, capital} from './text.js';

const PAGE = 'M14 3H7a2 2 0 0 0-2 2v14a2 2 0 0 0 2 2h10a2 2 0 0 0 2-2V8zM14 3v5h5';
const FRAME = 'M5 4h14a2 2 0 0 1 2 2v12a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2V6a2 2 0 0 1 2-2z';
const CIRCLE = 'M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18z';
const ICONS = {
  good: 'M5 12.5l4.5 4.5L19 7.5',
  busy: 'M20 12a8 8 0 0 1-14 5.3M4 12a8 8 0 0 1 14-5.3M18.5 2.5v4.5H14M5.5 21.5V17H10',
  warning: 'M12 4L2.5 20h19zM12 10v4.5M12 17.2v.1',
  critical: `${CIRCLE}M12 7.5V13M12 16.2v.1`,
  note: `${CIRCLE}M12 11v5.5M12 7.8v.1`,
  directory: 'M3 7a2 2 0 0 1 2-2h4l2 2.5h8a2 2 0 0 1 2 2V17a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2z',
  file: PAGE,
  text: `${PAGE}M9 13h6M9 17h4`,
  pdf: `${PAGE}M9 13h6M9 17h4`,
  image: `${FRAME}M3 17l5-5 4 4 3-3 6 6M15.5 8.5v.1`,
  video: `${FRAME}M10 9v6l5-3z`,
  audio: 'M4 10v4M8 7v10M12 4v16M16 8v8M20 11v2',
  upload: 'M12 15V4M7.5 8.5L12 4l4.5 4.5M4 15v4h16v-4',
  download: 'M12 4v11M7.5 10.5L12 15l4.5-4.5M4 15v4h16v-4',
  link: 'M10 14l4-4M11 7l2-2a4.2 4.2 0 0 1 6 6l-2 2M13 17l-2 2a4.2 4.2 0 0 1-6-6l2-2',
  rename: 'M4 20l1-4.5L16.5 4 20 7.5 8.5 19zM14 6.5l3.5 3.5',
  move: 'M4 12h12M12 7l5 5-5 5M20 5v14',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13',
  restore: 'M4 12a8 8 0 1 0 2.5-5.8L4 8.5M4 4v4.5h4.5M12 8v4.5l3 1.5',
  bucket: 'M4 6.5c0-4 16-4 16 0s-16 4-16 0l2.5 12c.7 3 10.3 3 11 0l2.5-12',
  plus: 'M12 5v14M5 12h14',
  close: 'M6 6l12 12M18 6L6 18',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  theme: 'M20 14.5A8.5 8.5 0 0 1 9.5 4a8.5 8.5 0 1 0 10.5 10.5z',
  leave: 'M10 4H5v16h5M10 12h10M16 8l4 4-4 4',
};
const TOASTS_MAX = 4, TOAST_MS = 6000;

export const icon = name =>
  html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d=${ICONS[name]}/></svg>`;

export const iconButton = (name, label, click) =>
  html`<button type="button" class="plain" aria-label=${label} title=${label} @click=${click}>${icon(name)}</button>`;

// The policy of the page forbids style attributes, but not the property.
export const meter = (share, level = '') =>
  html`<span class="meter ${level}" aria-hidden="true"><i .style=${`width:${Math.min(share, 1) * 100}%`}></i></span>`;

// "1 GiB of 5 GiB" with a meter. Both numbers may be null.
export function gauge(used, limit, text, unit = '') {
  const share = limit ? used / limit : 1, level = share >= 1 ? 'critical' : share >= 0.85 ? 'warning' : 'good';
  if (used === null) return html`<p class="gauge">${limit === null ? '' : `At most ${text(limit)} ${unit}`}</p>`;
  return html`<p class="gauge"><span><b>${text(used)}</b> ${limit === null ? '' : `of ${text(limit)}`} ${unit}</span>
    ${limit === null ? html`<span class="meter"></span>` : meter(share, level)}</p>`;
}

// Draws a result of load().
export const loaded = ({value, error}, draw) => (error ? html`<p class="problem" role="alert">${explain(error)}</p>`
  : value === undefined ? html`<p class="muted">Loading…</p>` : draw(value));

export const download = (href, name = '') => Object.assign(document.createElement('a'), {href, download: name}).click();

export function breadcrumbs(title, path) {
  const names = path.slice(ownTree().length).split('/').filter(Boolean);
  const link = (text, count) =>
    html`<a href=${address(title.toLowerCase(), names.slice(0, count).reduce(below, ownTree()))}>${text}</a>`;
  return html`<h1 class="path" tabindex="-1">${link(title, 0)}${names.map((name, index) => html`
    <span aria-hidden="true">/</span> ${link(name, index + 1)}`)}</h1>`;
}

export const facts = rows => html`
  <dl class="facts">${rows.filter(Boolean).map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`;

// Buttons of which one is pressed. `options`: pairs of value and label.
export const choice = (label, options, chosen, choose) => html`
  <div class="choice" role="group" aria-label=${label}>${options.map(([value, text]) => html`
    <button type="button" aria-pressed=${value === chosen} @click=${() => choose(value)}>${text}</button>`)}
  </div>`;

export const select = (name, options, chosen) => html`
  <select name=${name}>${options.map(([value, text]) =>
    html`<option value=${value} ?selected=${value === chosen}>${text}</option>`)}</select>`;

export const field = (label, name, value, placeholder = '') =>
  html`<label>${label}<input name=${name} value=${value ?? ''} placeholder=${placeholder} autocomplete="off"></label>`;

export const checkbox = (label, name, checked) =>
  html`<label class="check"><input type="checkbox" name=${name} ?checked=${checked}>${label}</label>`;

export const LIFETIMES = [['1h', '1 hour'], ['12h', '12 hours'], ['24h', '1 day'], ['168h', '7 days']];

async function copyText(event) {
  const button = event.currentTarget, code = button.parentElement.querySelector('code');
  getSelection().selectAllChildren(code);
  // Without HTTPS there is no clipboard object.
  if (navigator.clipboard) await navigator.clipboard.writeText(code.textContent);
  else document.execCommand('copy');
  button.classList.add('done');
  setTimeout(() => button.classList.remove('done'), 1500);
}

export const snippet = text =>
  html`<div class="snippet"><code>${text}</code>${iconButton('copy', 'Copy', copyText)}</div>`;

// Returns a function that removes the message. `action`: {label, run}. With `ms` 0 it stays until then.
export function toast(text, {level = 'note', action, ms = TOAST_MS} = {}) {
  const one = {text, level, action};
  one.remove = () => update({toasts: state.toasts.filter(other => other !== one)});
  update({toasts: [...state.toasts.slice(1 - TOASTS_MAX), one]});
  if (ms) setTimeout(one.remove, ms);
  return one.remove;
}

export const explain = error => `${capital(error.message)}.${error.hint ? ` ${capital(error.hint)}.` : ''}`;
export const complain = error => error.status === 401 || toast(explain(error), {level: 'critical', ms: 3 * TOAST_MS});

export const toasts = () => html`<div class="toasts" role="status">${state.toasts.map(one => html`
  <div class="toast ${one.level}">${icon(one.level)}<span>${one.text}</span>
    ${one.action ? html`<button @click=${one.action.run}>${one.action.label}</button>` : nothing}
    ${iconButton('close', 'Dismiss', one.remove)}
  </div>`)}</div>`;

const dialogElement = document.getElementById('dialog');
// It may show secrets.
dialogElement.addEventListener('close', () => dialogElement.open || render(nothing, dialogElement));
export const closeDialog = () => dialogElement.close();

// `body` returns the content, and gets a function that draws it again. `submit` gets the form's data; the dialog
// closes if it succeeds, and shows its error otherwise. It may open another dialog.
export function dialog({title, body, action, danger, submit}) {
  let busy = false, failure = null;
  const shown = () => dialogElement.open && dialogElement.current === draw;
  async function submitted(event) {
    event.preventDefault();
    if (busy) return;
    const data = new FormData(event.target);
    [busy, failure] = [true, null];
    draw();
    try {
      await submit(data);
      if (shown()) closeDialog();
    } catch (error) {
      [busy, failure] = [false, error];
      if (shown()) draw();
      else complain(error);
    }
  }
  function draw() {
    render(html`<form @submit=${submitted}>
      <h2 id="dialog-title">${title}</h2>
      ${body(draw, failure)}
      ${failure ? html`<p class="problem" role="alert">${explain(failure)}</p>` : nothing}
      <footer>
        <button type="button" @click=${closeDialog}>${action ? 'Cancel' : 'Close'}</button>
        ${action ? html`<button class=${danger ? 'danger' : 'primary'} aria-busy=${busy}>${action}</button>` : nothing}
      </footer>
    </form>`, dialogElement);
  }
  closeDialog();
  render(nothing, dialogElement);
  dialogElement.current = draw;
  draw();
  dialogElement.showModal();
}
