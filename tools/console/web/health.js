// The health of the cluster in one sentence, and the doctor's findings.
import {html, nothing} from './lib/lit-html.js';
import {isDead, isFull, machines, sum} from './machines.js';
import {evict, planDisks, steer} from './nodes.js';
import {may, state} from './state.js';
import {capital, counted, shortId} from './text.js';
import {icon, snippet} from './widgets.js';

const FINDINGS_SHOWN = 2, HEADLINE_MAX = 100;

// "Machine beta is", "2 machines are" or "3 nodes are".
function those(holds) {
  const count = state.overview.nodes.filter(holds).length, whole = machines().filter(one => one.nodes.every(holds));
  if (count === whole.length || count > sum(whole, one => one.nodes.length))
    return counted(count, 'node is', 'nodes are');
  return whole.length === 1 ? `Machine ${whole[0].name} is` : `${whole.length} machines are`;
}

const LEVELS = {healthy: 'good', unknown: 'note', recovering: 'busy', degraded: 'warning', critical: 'critical'};

// [word, sentence] for the verdict of the nodes. Numbers of chunks are missing for keys that may not read everything.
function headline({status, nodes, findings, problem}) {
  const dead = nodes.filter(isDead).length, full = nodes.filter(isFull).length;
  const down = `${those(isDead)} down`;
  const under = `${counted(status.chunks_underreplicated ?? 0, 'chunk lacks', 'chunks lack')} a copy`;
  if (status.partitions_without_leader)
    return ['Unavailable', `${dead ? `${down}, and some` : 'Some'} files cannot be read or changed.`];
  if (status.chunks_lost)
    return ['Data lost', `${counted(status.chunks_lost, 'chunk has', 'chunks have')} no known copy.`];
  if (full)
    return ['Nearly full', full === nodes.length ? 'The cluster is running out of space.'
      : `${dead ? `${down}, and ` : ''}${counted(full, 'node is', 'nodes are')} running out of space.`];
  if (status.repair?.left && !status.repair.paused)
    return ['Healing', `${dead ? `${down}; the` : 'The'} cluster is replacing the missing copies.`];
  const maintained = node => node.maintenance;
  if (status.health !== 'critical' && nodes.some(maintained) && nodes.filter(isDead).every(maintained))
    return ['Maintenance', `${those(maintained)} in maintenance.`];
  if (dead && (!status.repair || status.partitions_not_counted)) return ['Degraded', `${down}.`];
  if (dead)
    return ['Degraded', `${down}, ${status.chunks_underreplicated ? `and ${under}` : 'but no copy is missing'}.`];
  if (status.warnings.length) {
    const {message} = findings[0], brief = message.length > HEADLINE_MAX ? message.split(': ')[0] : message;
    return ['Needs attention', `${capital(brief)}.`];
  }
  const up = nodes.length === 1 ? 'The only node is up' : `All ${nodes.length} nodes are up`;
  if (status.health === 'unknown') return ['Running', `${up}.`];
  if (status.health === 'healthy')
    return ['Healthy', nodes.length > 1 ? `${up}, and every chunk has all its copies.` : `${up}.`];
  if (status.rebalance?.left && !status.rebalance.paused)
    return ['Rebalancing', 'The cluster is moving chunks to their new owners.'];
  if (status.chunks_converting && !status.chunks_underreplicated)
    return ['Converting', 'The cluster is converting chunks between copies, shards and tiers.'];
  return ['Recovering', `${capital(problem)}.`];
}

// {level, word, sentence}.
export function health() {
  const say = (level, word, sentence) => ({level, word, sentence});
  if (state.failure) return say('critical', 'No contact', `The state of the cluster is unknown: ${state.failure}.`);
  if (!state.overview) return say('note', 'Connecting', 'Asking the nodes…');
  const {status} = state.overview, warns = status.warnings.length && status.health !== 'critical';
  return say(warns ? 'warning' : LEVELS[status.health], ...headline(state.overview));
}

// What the console can do in place of a command that a finding suggests: {label, run}.
function remedy(command) {
  const [, verb, object, arg] = command.split(' ');
  if (verb === 'evict') {
    // A node is named by its id: while the dialog is open, a new disk may take over its name.
    const named = one => [one.name, `${one.name}@${shortId(one.id)}`].includes(object);
    const subject = [...machines(), ...state.overview.nodes].find(named);
    const isPart = ({name}) => name.startsWith(`${object}.`) && /^\d+$/.test(name.slice(object.length + 1));
    // Only its name means all nodes of a divided disk.
    const disk = object.includes('/') && state.overview.nodes.some(isPart) && {id: object, name: object, first: subject};
    return subject && {label: 'Evict…', run: () => evict(disk || subject)};
  }
  if (verb === 'maintenance') return {label: 'Stop maintenance', run: () => steer('maintenance/stop', {arg})};
  if (command.includes('--erase-orphans')) return null;
  if (!['repair resume', 'rebalance resume', 'scrub start'].includes(`${verb} ${object}`)) return null;
  return {label: capital(`${object} ${verb}`), run: () => steer(`${verb}/${object}`)};
}

function finding({severity, message, fix}) {
  // Fixes have commands in quotes, or at their end.
  const [, inside, last] = fix.match(/'(vortex [^']+)'|(?:^|: )(vortex [\w ./@-]+)$/) ?? [];
  const command = inside ?? last, grows = /\badd (a node|nodes)\b/i.test(fix) && may('r');
  const offer = (command && may('a') && remedy(command)) || (grows && {label: 'Preview disks…', run: planDisks});
  return html`<li class=${severity}>${icon(severity)}
    <div><strong><span class="unseen">${severity}: </span>${capital(message)}</strong>
      <span class="muted">${capital(last ? fix.slice(0, -last.length) : fix)}</span></div>
    ${command ? snippet(command) : nothing}
    ${offer ? html`<button @click=${offer.run}>${offer.label}</button>` : nothing}
  </li>`;
}

export function healthView() {
  const {level, sentence} = health(), findings = state.overview && !state.failure ? state.overview.findings : [];
  const rest = findings.slice(FINDINGS_SHOWN);
  return html`<section class="health ${level}" aria-label="Health">
    <div class="verdict"><span class="badge">${icon(level)}</span><h1 tabindex="-1">${sentence}</h1></div>
    ${findings.length ? html`<div class="card">
      <ul class="findings">${findings.slice(0, FINDINGS_SHOWN).map(finding)}</ul>
      ${rest.length ? html`<details><summary>${counted(rest.length, 'more finding')}</summary>
        <ul class="findings">${rest.map(finding)}</ul></details>` : nothing}
    </div>` : nothing}
  </section>`;
}
