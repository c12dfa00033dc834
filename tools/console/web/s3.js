// Requests to the S3 service of the node, which signs them with the key of the session. Paths are those of the cluster.
import {ApiError, post, queryText, send} from './api.js';
import {state} from './state.js';

// {tenant, bucket: its path, name: for the tenant `own`, key}; null outside of buckets. S3 has other keys for files
// in its own directories, or none.
export function objectAt(path, own = state.session.tenant) {
  const [, bucket, tenant = '', name, key = ''] = path.match(/^((?:\/tenants\/([^/]+))?\/([^/]+))(?:\/(.*))?$/s) ?? [];
  if (!bucket || bucket === '/tenants' || /\/\.vortex-(keys|versions|uploads)(\/|$)/.test(path)) return null;
  return {tenant, bucket, key, name: tenant === own && !name.includes(':') ? name : `${tenant}:${name}`};
}

export const presign = async (method, path, query = {}) =>
  (await post('presign', {method, path, query: queryText(query)})).link;

export const textOf = (element, selector) => element?.querySelector(selector)?.textContent ?? '';

// Returns {text, xml}. `options`: as for send().
export async function s3(method, path, query, options) {
  const response = await send(method, await presign(method, path, query), options);
  const {status, responseText: text} = response, xml = text ? response.responseXML : null;
  const code = textOf(xml, 'Error:root > Code');
  if (status >= 200 && status < 300 && !code) return {text, xml};
  throw new ApiError(status, code ? {code, message: textOf(xml, 'Message').replace(/\.$/, '')} : undefined);
}

// Members become elements. Those that are undefined, or an empty text, are left out.
export const toXml = value => (typeof value === 'object'
  ? Object.entries(value).filter(([, inner]) => inner !== undefined && inner !== '')
    .map(([name, inner]) => `<${name}>${toXml(inner)}</${name}>`).join('')
  : String(value).replace(/[<>&]/g, character => `&#${character.charCodeAt(0)};`));

// False for a key that may not ask.
export async function keepsVersions(path) {
  const object = objectAt(path);
  if (!object) return false;
  const {xml} = await s3('GET', object.bucket, {versioning: ''})
    .catch(error => (error.status >= 400 && error.status < 500 ? {} : Promise.reject(error)));
  return textOf(xml, 'Status') === 'Enabled';
}
