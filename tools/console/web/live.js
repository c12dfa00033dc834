// Keeps the state of the cluster up to date while the page is visible.
import {get} from './api.js';
import {byLocation} from './machines.js';
import {may, seesCluster, state, update} from './state.js';

const RETRY_MS = 3000, HISTORY_MS = 10000;
let source = null, retry = 0, historyTimer = 0;

function takeOverview(overview) {
  overview.nodes.sort(byLocation);
  const before = state.overview, growth = new Map();
  const seconds = before ? (overview.time_ms - before.time_ms) / 1000 : 0;
  const used = new Map(before?.nodes.filter(node => node.responds).map(node => [node.id, node.used]));
  for (const node of overview.nodes)
    if (seconds > 0 && node.used > used.get(node.id)) growth.set(node.id, (node.used - used.get(node.id)) / seconds);
  update({overview, growth, failure: ''});
}

export async function loadHistory() {
  if (!state.session || !may('r')) return;
  const {day} = state;
  const history = await get('history', {day}).catch(() => null);
  if (history && state.session && day === state.day) update({history});
}

// A stream does not tell why it has ended; a request does. It also serves if the node has no stream left.
async function recover() {
  const broken = source;
  broken.close();
  try {
    const overview = await get('overview');
    if (source === broken) takeOverview(overview);
  } catch (error) {
    if (source === broken) update({failure: error.message});
  }
  if (source === broken) retry = setTimeout(follow, RETRY_MS);
}

// Starts or stops, as the session and the page's visibility demand. Browsers have few connections for each server.
export function follow() {
  source?.close();
  source = null;
  clearTimeout(retry);
  clearInterval(historyTimer);
  if (!state.session || !seesCluster() || document.hidden) return;
  source = new EventSource('api/stream');
  const on = (name, take) => source.addEventListener(name, event => take(JSON.parse(event.data)));
  on('overview', takeOverview);
  on('events', ({events}) => update({events}));
  on('failure', ({error}) => update({failure: error.message}));
  source.onerror = recover;
  loadHistory();
  historyTimer = setInterval(loadHistory, HISTORY_MS);
}

document.addEventListener('visibilitychange', follow);
