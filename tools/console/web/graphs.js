// The graphs of the last hour or day.
import {html, nothing, svg} from './lib/lit-html.js';
import {loadHistory} from './live.js';
import {state, update} from './state.js';
import {minute, number, rate, rounded, second} from './text.js';
import {choice} from './widgets.js';

const WIDTH = 300, HEIGHT = 80, SPAN_MIN_S = 120;
const perSecond = name => (history, at) => history[name][at] / history.seconds[at];
const ratio = (top, bottom, factor) => (history, at) => factor * history[top][at] / (history[bottom][at] || 1);

// `least`: of the scale. A series with a `format` of its own has its own scale.
const GRAPHS = [
  {title: 'Throughput', format: rate, least: 1024,
    series: [{name: 'in', value: perSecond('bytes_received')}, {name: 'out', value: perSecond('bytes_sent')}]},
  {title: 'Operations', format: value => `${value < 100 ? rounded(value) : number(Math.round(value))}/s`, least: 1,
    series: [{name: 'reads and writes', value: perSecond('requests')}]},
  {title: 'Latency', format: value => `${rounded(value)} ms`, least: 1,
    series: [{name: 'mean', value: ratio('requests_us', 'requests', 0.001)}]},
  {title: 'Space', format: value => `${rounded(value)}%`, least: 0.1, most: 100,
    series: [{name: 'used', value: ratio('used', 'capacity', 100)}]},
  {title: 'Healing', format: rate, least: 1024,
    series: [{name: 'copied', value: perSecond('bytes_copied')},
      {name: 'under-replicated', format: number, value: (history, at) => history.chunks_underreplicated[at]}]},
];

let pointed = null;  // where the pointer is in a graph, from 0 to 1

function point(event) {
  const box = event.currentTarget.getBoundingClientRect();
  pointed = event.type === 'pointerleave' ? null : (event.clientX - box.left) / box.width;
  update();
}

function graph({title, format, least, most = Infinity, series}, history, {x, shown, begin}) {
  const all = series.map(one => ({...one, values: history.time_s.map((_, at) => one.value(history, at))}));
  const peak = Math.max(0, ...all.filter(one => !one.format).flatMap(one => one.values));
  const lines = all.map(({values, format: own}, index) => {
    const top = own ? Math.max(1, ...values) * 1.15 : Math.min(most, Math.max(least, peak * 1.15));
    const path = values.map((value, at) =>
      `${x[at].toFixed(1)},${(HEIGHT - 1 - value / top * (HEIGHT - 2)).toFixed(1)}`).join('L');
    return svg`<g class="series-${index}"><path class="area" d="M${x[0]},${HEIGHT}L${path}V${HEIGHT}Z"/>
      <path class="line" d="M${path}h0"/></g>`;
  });
  return html`<figure class="card graph">
    <figcaption><h3>${title}</h3><small>peak ${format(peak)}</small></figcaption>
    <div class="readings">${all.map((one, index) => html`
      <span class="series-${index}"><b>${(one.format ?? format)(one.values[shown])}</b>
        <small>${one.name}</small></span>`)}
    </div>
    <svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" aria-hidden="true"
         @pointermove=${point} @pointerleave=${point}>
      <path class="grid" d="M0,1H${WIDTH}M0,${HEIGHT / 2}H${WIDTH}M0,${HEIGHT - 1}H${WIDTH}"/>${lines}
      ${pointed === null ? nothing : svg`<path class="cursor" d="M${x[shown]},0V${HEIGHT}"/>`}
    </svg>
    <div class="axis"><small>${minute(begin * 1000)}</small>
      <small>${pointed === null ? 'now' : second(history.time_s[shown] * 1000)}</small></div>
  </figure>`;
}

function graphs(history) {
  const times = history.time_s, end = times.at(-1), begin = Math.min(times[0], end - SPAN_MIN_S);
  const x = times.map(time => (time - begin) / (end - begin) * WIDTH);
  const distance = at => Math.abs(x[at] - (pointed ?? 1) * WIDTH);
  const shown = x.reduce((best, _, at) => (distance(at) < distance(best) ? at : best), 0);
  return html`<div class="graphs">${GRAPHS.map(one => graph(one, history, {x, shown, begin}))}</div>`;
}

function chooseRange(day) {
  update({day});
  loadHistory();
}

export const graphsView = () => html`<section aria-label="Activity">
  <header><h2>Activity</h2>${choice('Range', [[false, 'Hour'], [true, 'Day']], state.day, chooseRange)}</header>
  ${state.history?.time_s.length ? graphs(state.history)
    : html`<p class="card empty">The nodes take their first measurements within seconds.</p>`}
</section>`;
