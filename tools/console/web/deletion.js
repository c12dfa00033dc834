// Deleting with undo. Entries are hidden at once, and the request is sent some seconds later.
import {request} from './api.js';
import {namesOf} from './text.js';
import {complain, toast} from './widgets.js';

const UNDO_MS = 8000, AT_ONCE = 100;
const waiting = new Map();  // by path: the function that sends the request
const sending = new Map();  // by path: its promise

export const isDeleted = path => [...waiting.keys(), ...sending.keys()].some(one => `${path}/`.startsWith(`${one}/`));

// Browsers limit the requests that may outlast the page.
async function inTurns(entries, send) {
  for (let at = 0; at < entries.length; at += AT_ONCE) await Promise.all(entries.slice(at, at + AT_ONCE).map(send));
}

// `done` is called when the cluster has answered.
export function deleteWithUndo(entries, done) {
  function cancel() {
    clearTimeout(timer);
    for (const {path} of entries) waiting.delete(path);
    dismiss();
  }
  function send() {
    cancel();
    const sent = inTurns(entries, ({path, type}) =>
      request('POST', 'rm', {arg: path, recursive: type === 'directory'}, {keepalive: true}).catch(complain))
      .then(done).finally(() => entries.forEach(({path}) => sending.delete(path)));
    for (const {path} of entries) sending.set(path, sent);
  }
  const timer = setTimeout(send, UNDO_MS);
  const dismiss = toast(`Deleted ${namesOf(entries)}`, {ms: 0, action: {label: 'Undo', run: cancel}});
  for (const {path} of entries) waiting.set(path, send);
}

// Must be awaited before any other change: otherwise a new file of the same name would be deleted.
export function finishDeletions() {
  for (const send of new Set(waiting.values())) send();
  return Promise.all(sending.values());
}

// Telephones end hidden pages without notice.
document.addEventListener('visibilitychange', () => document.hidden && finishDeletions());
addEventListener('beforeunload', event => waiting.size + sending.size > AT_ONCE && event.preventDefault());
addEventListener('pagehide', finishDeletions);
