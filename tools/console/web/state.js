// What the page knows. Change it, then call update().

export const state = {
  session: undefined,  // null: signed out
  notice: '',  // for the form to sign in
  issuer: '',  // of the identity provider
  overview: null,
  growth: new Map(),  // bytes per second, by node id
  failure: '',  // why the overview is old
  events: [],
  history: null,
  day: false,  // the range of the graphs
  problemsOnly: false,  // of the events
  node: null,  // the id of the selected one
  machine: null,  // the id of the one whose nodes are listed
  preview: null,  // of a change of the ring
  toasts: [],
};

let draw = () => {}, scheduled = false;
export const drawWith = callback => { draw = callback; };

export function update(changes) {
  Object.assign(state, changes);
  if (scheduled) return;
  scheduled = true;
  queueMicrotask(() => {
    scheduled = false;
    draw();
  });
}

// Returns {value, error, reload}, which is completed later. A late response never replaces a newer one.
export function load(read) {
  let turns = 0;
  const result = {
    async reload() {
      const turn = ++turns, outcome = await read().then(value => ({value, error: null}), error => ({error}));
      if (turn === turns) update(void Object.assign(result, outcome));
    },
  };
  result.reload();
  return result;
}

// For keyboards and screen readers, when the element that had the focus is gone. Call it after update().
export const focusOn = selector => queueMicrotask(() => document.querySelector(selector)?.focus({preventScroll: true}));

// "rw:/photos" as {rights: "rw", path: "/photos"}.
export const parseRule = rule => ({rights: rule.slice(0, rule.indexOf(':')), path: rule.slice(rule.indexOf(':') + 1)});

export const inSnapshot = path => path.split('/').includes('.snapshots');

// Only decides what is offered: the nodes check every request. `right` is r, w, c, m or a.
export function may(right, path = '/') {
  if ('wc'.includes(right) && inSnapshot(path)) return false;
  const implied = {c: 'w', m: 'a'}[right] ?? right;
  const covers = prefix => prefix === '/' || path === prefix || path.startsWith(`${prefix}/`);
  return state.session.rules.map(parseRule)
    .some(rule => [right, implied].some(letter => rule.rights.includes(letter)) && covers(rule.path));
}

export const treeOf = tenant => (tenant ? `/tenants/${tenant}` : '/');
export const ownTree = () => treeOf(state.session.tenant);
// The cluster, or the session's tenant.
export const administers = () => may('a', ownTree());
// Users come for their files, and need not know of nodes.
export const seesCluster = () => !state.session.user || may('r') || may('a');
