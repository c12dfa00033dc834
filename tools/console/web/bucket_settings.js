// The settings of a bucket, by their parameter in S3. `summary` and `fields` get the response ({} without the setting),
// and `body` also the data of the form. An empty body deletes the setting.
import {html} from './lib/lit-html.js';
import {textOf, toXml} from './s3.js';
import {counted, lastName} from './text.js';
import {checkbox, field, select} from './widgets.js';

const BLOCKS = {BlockPublicPolicy: 'Refuse new public policies', RestrictPublicBuckets: 'Ignore a public policy',
  BlockPublicAcls: 'Refuse new public access control lists', IgnorePublicAcls: 'Ignore public access control lists'};
const LOCK_MODES = [['GOVERNANCE', 'governance'], ['COMPLIANCE', 'compliance']];
const RULE_PARTS = [['Expiration > Days', 'objects expire after # d'], ['Expiration > Date', 'objects expire on #'],
  ['NoncurrentDays', 'earlier versions expire after # d'], ['DaysAfterInitiation', 'uploads are aborted after # d']];

const days = (label, name, value = '') =>
  html`<label>${label}<input name=${name} type="number" min="1" value=${value}></label>`;
const blocksIn = xml => Object.keys(BLOCKS).filter(name => textOf(xml, name) === 'true');
const rulesIn = xml => [...xml?.querySelectorAll('Rule') ?? []];
const lockedDays = xml => Number(textOf(xml, 'Days')) || 365 * textOf(xml, 'Years');
// What the form cannot show is sent back as it is.
const unchanged = element => element?.outerHTML.replace(/ xmlns="[^"]*"/, '') ?? '';

function ruleText(rule) {
  const parts = RULE_PARTS.filter(([part]) => textOf(rule, part))
    .map(([part, text]) => text.replace('#', textOf(rule, part)));
  const filtered = rule.querySelector('Tag, ObjectSizeGreaterThan, ObjectSizeLessThan') ? ', by tags or size' : '';
  return `${textOf(rule, 'Prefix') || 'All keys'}${filtered}: ${parts.join(', ') || 'delete markers expire'}` +
    (textOf(rule, 'Status') === 'Enabled' ? '' : ' (disabled)');
}

function lifecycleBody({xml}, data) {
  const action = (name, input) => data.get(input) && {[name]: data.get(input)};
  const actions = {Expiration: action('Days', 'current'),
    NoncurrentVersionExpiration: action('NoncurrentDays', 'earlier'),
    AbortIncompleteMultipartUpload: action('DaysAfterInitiation', 'uploads')};
  const rules = rulesIn(xml).filter((_, index) => data.has(`keep${index}`)).map(unchanged);
  if (toXml(actions))
    rules.push(toXml({Rule:
      {ID: `rule-${Date.now()}`, Status: 'Enabled', Filter: {Prefix: data.get('prefix')}, ...actions}}));
  return rules.length ? `<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>` : '';
}

function websiteBody({xml}, data) {
  const {index, error, host} = Object.fromEntries(data);
  const content = host ? toXml({RedirectAllRequestsTo: {HostName: host, Protocol: textOf(xml, ':root > * > Protocol')}})
    : index && toXml({IndexDocument: {Suffix: index}, ErrorDocument: error && {Key: error}}) +
      unchanged(xml?.querySelector('RoutingRules'));
  return content && `<WebsiteConfiguration>${content}</WebsiteConfiguration>`;
}

const queuesIn = xml => [...xml?.querySelectorAll('QueueConfiguration') ?? []];

function queueText(queue) {
  const events = [...queue.querySelectorAll('Event')].map(event => event.textContent.replace(/^s3:|:\*$/g, ''));
  const filters = [...queue.querySelectorAll('FilterRule')]
    .map(rule => `${textOf(rule, 'Name')} ${textOf(rule, 'Value')}`);
  return `${textOf(queue, 'Queue').split(':')[4]}: ${[...events, ...filters].join(', ')}`;
}

function notificationBody({xml}, data) {
  const queues = queuesIn(xml).filter((_, index) => data.has(`keep${index}`)).map(unchanged);
  const each = (names, element) => names.filter(name => data.get(name)).map(name => toXml(element(name))).join('');
  if (data.get('webhook'))
    queues.push(`<QueueConfiguration>${toXml({Queue: `arn:vortex:sqs::${data.get('webhook')}:webhook`})}` +
      `${each(['Created', 'Removed'], name => ({Event: `s3:Object${name}:*`}))}<Filter><S3Key>` +
      `${each(['prefix', 'suffix'], Name => ({FilterRule: {Name, Value: data.get(Name)}}))}` +
      '</S3Key></Filter></QueueConfiguration>');
  return `<NotificationConfiguration>${queues.join('')}</NotificationConfiguration>`;
}

const publicPolicy = path => JSON.stringify({Version: '2012-10-17', Statement: [
  {Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${lastName(path)}/*`}]}, null, 2);

function audience({Effect, Principal, NotPrincipal, Condition}) {
  const names = [(Principal ?? NotPrincipal)?.AWS ?? Principal ?? NotPrincipal].flat();
  const who = names.map(name => (name === '*' ? 'everyone' : String(name).split(':').pop())).join(', ');
  const open = Effect === 'Allow' && Principal && names.includes('*');
  return ` for ${Principal ? '' : 'all but '}${who}${Condition ? ', on conditions' : open ? ' (public)' : ''}`;
}

export const SETTINGS = {
  versioning: {
    title: 'Versioning', purpose: 'Keeps objects that are replaced or deleted',
    summary: ({xml}) => textOf(xml, 'Status'),
    fields: ({xml}) => checkbox('Keep earlier versions', 'on', textOf(xml, 'Status') === 'Enabled'),
    body: (_, data) => toXml({VersioningConfiguration: {Status: data.has('on') ? 'Enabled' : 'Suspended'}}),
  },
  lifecycle: {
    title: 'Lifecycle', purpose: 'Deletes old objects, versions and uploads',
    summary: ({xml}) => rulesIn(xml).map(ruleText).join('\n'),
    fields: ({xml}) => html`${rulesIn(xml).map((rule, index) => checkbox(ruleText(rule), `keep${index}`, true))}
      <h3>Add a rule</h3>${field('Prefix', 'prefix', '', 'all keys')}
      <div class="row">${days('Days for objects', 'current')}${days('Days for earlier versions', 'earlier')}
        ${days('Days for unfinished uploads', 'uploads')}</div>
      <small>The rules run with your rights, and stop if you lose them.</small>`,
    body: lifecycleBody,
  },
  'object-lock': {
    title: 'Object lock', purpose: 'Prevents changes and deletion for a time',
    summary: ({xml}) => (lockedDays(xml)
      ? `${counted(lockedDays(xml), 'day')} in ${textOf(xml, 'Mode').toLowerCase()} mode`
      : textOf(xml, 'ObjectLockEnabled')),
    fields: ({xml}) => html`<div class="row">${days('Days to retain new objects', 'days', lockedDays(xml) || '')}
        <label>Mode${select('mode', LOCK_MODES, textOf(xml, 'Mode'))}</label></div>
      <p class="problem warning">Object lock needs versioning, and cannot be turned off again. In compliance mode, not
        even an administrator can delete an object early.</p>`,
    body: (_, data) => toXml({ObjectLockConfiguration: {ObjectLockEnabled: 'Enabled',
      Rule: data.get('days') && {DefaultRetention: {Mode: data.get('mode'), Days: data.get('days')}}}}),
  },
  policy: {
    title: 'Bucket policy', purpose: 'Allows or denies requests',
    summary: ({text}) => text && [JSON.parse(text).Statement].flat()
      .map(one => `${one.Effect} ${[one.Action ?? `all but ${one.NotAction}`].flat().join(', ')}${audience(one)}`)
      .join('\n'),
    fields: ({text}, path) => html`<label>Policy in JSON; empty for none
        <textarea name="policy" rows="14" spellcheck="false"
          .value=${text ? JSON.stringify(JSON.parse(text), null, 2) : ''}></textarea></label>
      <div class="row"><button type="button" class="small"
        @click=${({target}) => { target.form.elements.policy.value = publicPolicy(path); }}>
          Let everyone read</button></div>`,
    body: (_, data) => data.get('policy').trim(),
  },
  publicAccessBlock: {
    title: 'Public access block', purpose: 'Prevents publishing by mistake',
    summary: ({xml}) => blocksIn(xml).map(name => BLOCKS[name]).join('\n'),
    fields: ({xml}) =>
      Object.entries(BLOCKS).map(([name, label]) => checkbox(label, name, blocksIn(xml).includes(name))),
    body: (_, data) => toXml({PublicAccessBlockConfiguration:
      Object.fromEntries(Object.keys(BLOCKS).map(name => [name, data.has(name)]))}),
  },
  website: {
    title: 'Website', purpose: 'Serves a public bucket as pages',
    summary: ({xml}) => xml && (textOf(xml, 'Suffix') ? `Begins with ${textOf(xml, 'Suffix')}`
      : `Redirects to ${textOf(xml, 'HostName')}`),
    fields: ({xml}) => html`<div class="row">${field('Index document', 'index', textOf(xml, 'Suffix'), 'none')}
        ${field('Error document', 'error', textOf(xml, 'ErrorDocument > Key'), 'none')}</div>
      ${field('Or redirect all requests to the host', 'host', textOf(xml, 'RedirectAllRequestsTo > HostName'))}`,
    body: websiteBody,
  },
  notification: {
    title: 'Notifications', purpose: 'Sends events to webhooks',
    summary: ({xml}) => queuesIn(xml).map(queueText).join('\n'),
    fields: ({xml}) => html`${queuesIn(xml).map((queue, index) => checkbox(queueText(queue), `keep${index}`, true))}
      <h3>Add a rule</h3>${field('Webhook', 'webhook', '', 'its name')}
      <div class="row">${field('Prefix', 'prefix', '', 'any')}${field('Suffix', 'suffix', '', 'any')}</div>
      ${checkbox('Stored objects', 'Created', true)}${checkbox('Removed objects', 'Removed', true)}
      <small>An administrator adds webhooks with <code>vortex webhook set</code>.</small>`,
    body: notificationBody,
  },
};
