// Nodes as parts of machines, and the condition of both.
import {state} from './state.js';

const LEVELS = ['good', 'busy', 'warning', 'critical'];
const {compare} = new Intl.Collator('en', {numeric: true});

export const byLocation = (a, b) => compare(a.zone, b.zone) || compare(a.machine, b.machine) || compare(a.name, b.name);
export const sum = (items, value) => items.reduce((all, item) => all + value(item), 0);
export const isDead = node => node.health === 'dead';
export const fill = node => (node.capacity ? node.used / node.capacity : 0);
// As the doctor sees it.
export const isFull = node => Boolean(node.disk_full) || fill(node) > 0.9;

export function groups(items, key) {
  const found = new Map();
  for (const item of items) found.get(key(item))?.push(item) ?? found.set(key(item), [item]);
  return [...found.values()];
}

// A machine is {id, name, machine, zone, nodes, capacity, used}. Commands accept its id, like that of a node.
export const machines = (all = state.overview.nodes) => groups(all, node => node.machine).map(nodes => ({
  id: nodes[0].machine, name: nodes[0].machine, machine: nodes[0].machine, zone: nodes[0].zone, nodes,
  capacity: sum(nodes, node => node.capacity), used: sum(nodes, node => node.used),
}));

// A subject is a machine or a node.
export const nodesOf = subject => subject.nodes ?? [subject];
export const hasTotals = subject => nodesOf(subject).some(node => node.chunks !== undefined);

function nodeCondition(node) {
  if (node.planned) return {level: 'busy', word: 'planned'};
  if (node.maintenance) return {level: 'busy', word: 'maintenance'};
  if (isDead(node)) return {level: 'critical', word: 'dead'};
  if (node.health === 'suspect' || !node.responds) return {level: 'warning', word: 'not responding'};
  if (node.state !== 'active') return {level: 'busy', word: node.state};
  return isFull(node) ? {level: 'warning', word: 'nearly full'} : {level: 'good', word: 'alive'};
}

// {level, word} of the worst nodes.
export function condition(subject) {
  const all = nodesOf(subject).map(nodeCondition).sort((a, b) => LEVELS.indexOf(b.level) - LEVELS.indexOf(a.level));
  const [{level, word}] = all, count = all.filter(one => one.word === word).length;
  return {level, word: count === all.length ? word : `${count} ${word}`};
}
