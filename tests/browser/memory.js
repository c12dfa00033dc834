// Benchmark: the memory of a page that gets the events of many hours at once. Fails if it grows.
// usage: run.py PROGRAMS memory.js [HOURS]   (default: 24)
const assert = require('node:assert/strict');
const {rootKey, signIn, withConsole} = require('./support.js');

const HOURS = Number(process.argv[2] ?? 24), ROUNDS = 4, EVENTS_PER_HOUR = 1800;
const GROWTH_MAX = 512 * 1024;

// In the page: sends the stream's listeners a cluster in which nodes die, data is repaired and events pile up.
async function feed([first, count]) {
  const {state, update} = await import('./state.js');
  const send = (name, data) => window.stream.dispatchEvent(new MessageEvent(name, {data: JSON.stringify(data)}));
  window.model ??= state.overview;
  for (let step = first; step < first + count; ++step) {
    const overview = structuredClone(window.model), bad = step % 50 >= 25;
    overview.time_ms += 2000 * step;
    for (const node of overview.nodes) node.used += step * 1e6;
    if (bad) {
      Object.assign(overview.nodes[1], {health: 'dead', responds: false});
      Object.assign(overview.status.repair, {left: step, bytes_left: step * 1e6, rate_bytes: 1e6, eta_s: step});
      overview.findings = [{severity: 'critical', message: `finding ${step}`, fix: 'vortex repair resume'}];
    }
    send('overview', overview);
    if (step % 5 === 0) {
      const column = value => Array.from({length: 360}, (_, at) => value(step + at));
      const history = Object.fromEntries(Object.keys(state.history).map(name => [name, column(at => 1 + at % 97)]));
      update({history: {...history, time_s: column(at => 10 * at)}});
    }
    if (step % 25 === 0)
      send('events', {events: Array.from({length: 300}, (_, at) =>
        ({time: '2026-01-01 00:00:00', node: 'abcdef12', kind: 'health', text: `event ${step + at}`}))});
    // The page draws itself now.
    await (step % 100 ? null : new Promise(requestAnimationFrame));
  }
}

withConsole(async page => {
  await page.evaluate(() => {
    window.EventSource = class extends EventSource {
      constructor(address) {
        super(address);
        window.stream = this;
      }
    };
  });
  await signIn(page, rootKey);
  await page.locator('.graph').first().waitFor();
  await page.evaluate(() => window.stream.close());
  const tools = await page.context().newCDPSession(page), samples = [];
  const count = 50 * Math.ceil(HOURS * EVENTS_PER_HOUR / ROUNDS / 50);
  for (let round = 0; round < ROUNDS; ++round) {
    await page.evaluate(feed, [round * count, count]);
    await tools.send('HeapProfiler.collectGarbage');
    samples.push({...await tools.send('Runtime.getHeapUsage'), ...await tools.send('Memory.getDOMCounters')});
    const {usedSize, nodes, jsEventListeners} = samples.at(-1), hours = (round + 1) * count / EVENTS_PER_HOUR;
    console.log(`${hours.toFixed(1)} h: ${usedSize >> 10} KiB of heap, ${nodes} nodes, ${jsEventListeners} listeners`);
  }
  const [first, last] = [samples[0], samples.at(-1)];
  assert(last.usedSize < first.usedSize + GROWTH_MAX && last.nodes < first.nodes * 1.1, 'the page has grown');
});
