// Rules such as "rw:/photos" in tables and dialogs.
import {html} from './lib/lit-html.js';
import {parseRule} from './state.js';
import {below} from './text.js';
import {checkbox, icon, select} from './widgets.js';

const RIGHTS = [['rw', 'read and write'], ['r', 'read'], ['w', 'write'], ['rc', 'read and create'], ['c', 'create'],
  ['rwm', 'read, write and manage']];
const WORDS = {r: 'read', w: 'write', c: 'create', m: 'manage', a: 'administer'};

export function ruleChip(text) {
  const {rights, path} = parseRule(text);
  return html`<span class="chip"><code>${path}</code> ${[...rights].map(right => WORDS[right]).join(', ')}</span>`;
}

// Returns the function that draws the fields for these rules. `admin`: the label of the box for that right, if any.
export function ruleFields(texts, {required, admin, tree}) {
  const rules = texts.map(parseRule), administers = rules.some(({rights}) => rights.includes('a'));
  const rows = rules.map(rule => ({...rule, rights: rule.rights.replace('a', '')})).filter(rule => rule.rights);
  if (!rows.length) rows.push({});
  const row = ({path = '', rights = 'rw'}, index) => html`<div class="row">
    <label>Path<input name="path" value=${path} placeholder=${below(tree, 'photos')} pattern="\\/.*"
      ?required=${required && index === 0} autocomplete="off"></label>
    <label>Rights${select('rights', RIGHTS.some(([value]) => value === rights) ? RIGHTS : [[rights, rights], ...RIGHTS],
      rights)}</label></div>`;
  return redraw => html`${rows.map(row)}
    <div class="row"><button type="button" class="small" @click=${() => redraw(rows.push({}))}>
      ${icon('plus')}Another path</button></div>
    ${admin ? checkbox(admin, 'admin', administers) : ''}`;
}

export const rulesIn = (data, tree) => [
  ...data.getAll('path').flatMap((path, index) => (path ? [`${data.getAll('rights')[index]}:${path}`] : [])),
  ...(data.has('admin') ? [`a:${tree}`] : [])];

export const table = (titles, rows, row) => (!rows?.length
  ? html`<p class="empty">${rows ? 'There are none.' : 'Loading…'}</p>` : html`
  <table class="access"><thead><tr><th>${titles[0]}</th><th>${titles[1]}</th><th class="wide">${titles[2]}</th>
    <th><span class="unseen">Actions</span></th></tr></thead><tbody>${rows.map(row)}</tbody></table>`);
