// Numbers, times and paths as text.

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

// Three digits at most.
export const rounded = value => String(Number(value.toFixed(value >= 100 ? 0 : value >= 10 ? 1 : 2)));

export function size(bytes) {
  const unit = Math.min(UNITS.length - 1, Math.max(0, Math.floor(Math.log2(bytes) / 10)));
  return `${unit ? rounded(bytes / 1024 ** unit) : Math.round(bytes)} ${UNITS[unit]}`;
}

// For a form; empty for null.
export function exactSize(bytes) {
  if (!bytes) return bytes ?? '';
  const unit = UNITS.slice(0, -1).findLastIndex((_, power) => bytes % 1024 ** power === 0);
  return `${bytes / 1024 ** unit}${UNITS[unit]}`;
}

export const rate = bytes => `${size(bytes)}/s`;
export const number = value => value.toLocaleString('en');
export const counted = (count, one, many = `${one}s`) => `${number(count)} ${count === 1 ? one : many}`;
export const percent = share => (share > 0 && share < 0.01 ? '<1%' : `${Math.round(share * 100)}%`);
export const capital = text => text.charAt(0).toUpperCase() + text.slice(1);
export const shortId = id => id.slice(0, 8);

export function duration(seconds) {
  if (seconds < 100) return `${seconds} s`;
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86400)} days`;
}

// Exactly, as for a policy.
export function period(seconds) {
  const [length, unit] = [[86400, 'day'], [3600, 'hour'], [60, 'minute'], [1, 'second']]
    .find(([one]) => seconds % one === 0);
  return counted(seconds / length, unit);
}

// The API has times like "2026-11-20 10:26:37", in UTC.
export const parseTime = text => new Date(`${text.replace(' ', 'T')}Z`);
const format = options => new Intl.DateTimeFormat(undefined, options).format;
export const minute = format({hour: '2-digit', minute: '2-digit', hourCycle: 'h23'});
export const second = format({hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23'});
export const date = format({dateStyle: 'medium', timeStyle: 'short', hourCycle: 'h23'});

export const lastName = path => path.slice(path.lastIndexOf('/') + 1);
export const namesOf = entries => (entries.length === 1 ? lastName(entries[0].path) : `${entries.length} entries`);
export const parent = path => path.slice(0, path.lastIndexOf('/')) || '/';
export const below = (directory, name) => (directory === '/' ? `/${name}` : `${directory}/${name}`);
export const address = (view, path) => `#/${view}${path.split('/').map(encodeURIComponent).join('/')}`;
export const quoted = word => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
