// Deleting with undo. The entry is hidden at once, and the request is sent some seconds later.
import {request} from './api.js';
import {lastName} from './text.js';
import {complain, toast} from './widgets.js';

const UNDO_MS = 8000;
const waiting = new Map();  // by path: the function that sends the request
const sending = new Map();  // by path: its promise

export const isDeleted = path => [...waiting.keys(), ...sending.keys()].some(one => `${path}/`.startsWith(`${one}/`));

// `done` is called when the cluster has answered.
export function deleteWithUndo({path, type}, done) {
  function cancel() {
    clearTimeout(timer);
    waiting.delete(path);
    dismiss();
  }
  function send() {
    cancel();
    const parameters = {arg: path, recursive: type === 'directory'};
    sending.set(path, request('POST', 'rm', parameters, {keepalive: true})
      .catch(complain).then(done).finally(() => sending.delete(path)));
  }
  const timer = setTimeout(send, UNDO_MS);
  const dismiss = toast(`Deleted ${lastName(path)}`, {ms: 0, action: {label: 'Undo', run: cancel}});
  waiting.set(path, send);
}

// Must be awaited before any other change: otherwise a new file of the same name would be deleted.
export function finishDeletions() {
  for (const send of [...waiting.values()]) send();
  return Promise.all(sending.values());
}

// Telephones end hidden pages without notice.
document.addEventListener('visibilitychange', () => document.hidden && finishDeletions());
addEventListener('pagehide', finishDeletions);
