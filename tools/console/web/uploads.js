// The queue of uploads, and its progress.
import {post, upload} from './api.js';
import {finishDeletions} from './deletion.js';
import {html, nothing} from './lib/lit-html.js';
import {update} from './state.js';
import {below, counted, lastName, parent, size} from './text.js';
import {explain, iconButton, meter, toast} from './widgets.js';

const AT_ONCE = 3, SHOWN = 5;
let queue = [];  // {path, file, nested, sent, abort while it runs, problem if it has stopped}; stored files leave it
let stored = {files: 0, bytes: 0};
let onStored = () => {};
export const whenStored = callback => { onStored = callback; };

const EXISTS = 'A file with this name exists. Only a bucket with versioning keeps what is replaced.';
const active = () => queue.filter(one => !one.problem);

async function send(one) {
  one.abort = new AbortController();
  const {signal} = one.abort, progress = bytes => update(void (one.sent = bytes));
  try {
    await finishDeletions();
    if (one.nested) await post('mkdir', {arg: parent(one.path), parents: true});
    await upload(one.path, one.replace, {body: one.file, progress, signal});
    queue = queue.filter(other => other !== one);
    stored = {files: stored.files + 1, bytes: stored.bytes + one.file.size};
  } catch (error) {
    one.problem = error.status === 412 ? EXISTS : explain(error);
  }
  Object.assign(one, {abort: null, sent: 0});
  proceed();
}

function proceed() {
  for (const one of active().slice(0, AT_ONCE)) if (!one.abort) send(one);
  if (!active().length && stored.files) {
    toast(`Uploaded ${counted(stored.files, 'file')}`, {level: 'good'});
    stored = {files: 0, bytes: 0};
    onStored();
  }
  update();
}

// `files`: {name, file}, where the name may begin with directories. `exists` tells which paths are known to be in use.
export function enqueue(directory, files, exists) {
  for (const {name, file} of files) {
    const path = below(directory, name);
    queue.push({path, file, nested: name.includes('/'), sent: 0, problem: exists(path) ? EXISTS : ''});
  }
  proceed();
}

async function collect(entry, into) {
  const call = (object, method) => new Promise((resolve, reject) => object[method](resolve, reject));
  if (entry.isFile) return into.push({name: entry.fullPath.slice(1), file: await call(entry, 'file')});
  const reader = entry.createReader();
  for (let page; (page = await call(reader, 'readEntries')).length;) for (const one of page) await collect(one, into);
}

// What was dropped, with the contents of directories.
export async function droppedFiles(transfer) {
  const items = [...transfer.items].filter(item => item.kind === 'file');
  const files = [];
  for (const [entry, file] of items.map(item => [item.webkitGetAsEntry(), item.getAsFile()])) {
    if (entry?.isDirectory) await collect(entry, files);
    else files.push({name: file.name, file});
  }
  return files;
}

function cancel(some) {
  const gone = new Set(some);
  queue = queue.filter(one => !gone.has(one));
  for (const one of some) one.abort?.abort();
  proceed();
}
export const cancelUploads = () => cancel(queue);

function again(one) {
  Object.assign(one, {replace: one.replace || one.problem === EXISTS, problem: ''});
  queue = [...queue.filter(other => other !== one), one];
  proceed();
}

const row = one => html`<li><div><strong>${lastName(one.path)}</strong>
    ${one.problem ? html`<small class="critical" role="alert">${one.problem}</small>`
      : meter(one.sent / (one.file.size || 1), 'good')}</div>
  ${one.problem ? html`<button class="small" @click=${() => again(one)}>
    ${one.problem === EXISTS ? 'Replace' : 'Retry'}</button>` : nothing}
  ${iconButton('close', `Cancel ${lastName(one.path)}`, () => cancel([one]))}</li>`;

export function uploadsView() {
  if (!queue.length) return nothing;
  const going = active(), sum = of => going.reduce((bytes, one) => bytes + of(one), stored.bytes);
  const title = going.length ? `Uploading ${size(sum(one => one.sent))} of ${size(sum(one => one.file.size))}`
    : `${counted(queue.length, 'file was', 'files were')} not uploaded`;
  return html`<section class="card uploads" aria-label="Uploads">
    <header><h2>${title}</h2>${iconButton('close', 'Cancel all uploads', cancelUploads)}</header>
    <ul>${[...going, ...queue.filter(one => one.problem)].slice(0, SHOWN).map(row)}</ul>
    ${queue.length > SHOWN ? html`<small>and ${queue.length - SHOWN} more</small>` : nothing}
  </section>`;
}

addEventListener('beforeunload', event => active().length && event.preventDefault());
