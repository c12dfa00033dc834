// Requests to the node that serves the page.

export class ApiError extends Error {
  constructor(status, {code = 'unreachable', message = 'the node does not respond', hint = ''} = {}) {
    super(message);
    Object.assign(this, {status, code, hint});
  }
}

// Proves that a request comes from this page.
const OWN = {'X-Vortex-Console': '1'};
let onSignedOut = () => {};
export const whenSignedOut = callback => { onSignedOut = callback; };

// A list is a repeated parameter; false and undefined are left out.
export const queryText = parameters => Object.entries(parameters).flatMap(([key, value]) => [value].flat()
  .filter(one => one !== false && one !== undefined).map(one => `${key}=${encodeURIComponent(one)}`)).join('&');

export const url = (name, parameters = {}) => [`api/${name}`, queryText(parameters)].filter(Boolean).join('?');

export const base64 = text => btoa(String.fromCharCode(...new TextEncoder().encode(text)));

function result(status, text) {
  let body = {};
  try {
    body = JSON.parse(text || '{}');
  } catch {
    // A proxy has answered.
  }
  if (status >= 200 && status < 300) return body;
  if (status === 401) onSignedOut();
  throw new ApiError(status, body.error);
}

export async function request(method, name, parameters, {headers, keepalive} = {}) {
  let status = 0, text = '';
  try {
    const response = await fetch(url(name, parameters), {method, keepalive, headers: {...OWN, ...headers}});
    text = await response.text();
    status = response.status;
  } catch {
    // Reported with status 0.
  }
  return result(status, text);
}

export const get = (name, parameters) => request('GET', name, parameters);
export const post = (name, parameters) => request('POST', name, parameters);
export const signInAs = (name, password, expires) =>
  request('POST', 'session', {expires}, {headers: {Authorization: `Login ${base64(`${name}:${password}`)}`}});

// Unlike fetch(), this reports progress, and parses XML, which the policy of the page forbids otherwise.
export const send = (method, link, {body, headers = {}, progress, signal} = {}) => new Promise(resolve => {
  signal?.throwIfAborted();
  const sending = new XMLHttpRequest();
  sending.open(method, link);
  for (const [name, value] of Object.entries(headers)) sending.setRequestHeader(name, value);
  sending.upload.onprogress = event => progress?.(event.loaded);
  sending.onloadend = () => resolve(sending);
  if (signal) signal.onabort = () => sending.abort();
  sending.send(body);
});

export const upload = (path, replace, options) =>
  send('PUT', url('content', {path}), {...options, headers: replace ? OWN : {...OWN, 'If-None-Match': '*'}})
    .then(sent => result(sent.status, sent.responseText));
