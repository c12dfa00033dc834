// The view of background jobs.
import {get} from './api.js';
import {html, nothing} from './lib/lit-html.js';
import {load} from './state.js';
import {capital, date, parseTime} from './text.js';
import {loaded} from './widgets.js';

const LEVELS = {pending: 'note', ok: 'good', retrying: 'busy', failing: 'warning', stalled: 'warning'};
let report = null;

export function openJobs() {
  report = load(() => get('jobs'));
}

const jobRow = ({name, node_name: node, state, last_success: success, last_error: error}) => html`<tr>
  <th scope="row">${name} <small>${node}</small></th>
  <td><span class="pill ${LEVELS[state]}">${capital(state)}</span></td>
  <td class="wide">${success ? date(parseTime(success)) : nothing}</td>
  <td>${error ? html`${error.message} <small>${date(parseTime(error.time))}</small>` : nothing}</td></tr>`;

export const jobsView = () => html`<h1 tabindex="-1">Jobs</h1>
  <section class="card" aria-label="Background jobs">
    <header><div><h2>Background jobs</h2><small>Since each node was started; those with errors first</small></div>
      <button @click=${() => report.reload()}>Refresh</button></header>
    ${loaded(report, ({jobs}) => html`<table class="access">
      <thead><tr><th>Job</th><th>State</th><th class="wide">Last success</th><th>Last error</th></tr></thead>
      <tbody>${jobs.map(jobRow)}</tbody></table>`)}
  </section>`;
