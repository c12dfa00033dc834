// Settings for programs that use an access key, ready to be pasted.
import {html} from './lib/lit-html.js';
import {machines} from './machines.js';
import {objectAt} from './s3.js';
import {may, ownTree, parseRule, state} from './state.js';
import {quoted} from './text.js';
import {choice, dialog, snippet} from './widgets.js';

// By program. Only a key that was just created has `key`, which mounts and the library need.
function settings({s3_access_key_id: id, s3_secret_access_key: secret, key, rules, user}) {
  const path = rules.map(parseRule).find(rule => /[rwc]/.test(rule.rights))?.path ?? ownTree();
  const object = objectAt(path, user?.match(/^(.*)\//)?.[1] ?? ''), endpoint = location.origin;
  const place = object ? [object.name, object.key].filter(Boolean).join('/') : 'BUCKET';
  const variables = `export AWS_ACCESS_KEY_ID=${id}\nexport AWS_SECRET_ACCESS_KEY=${secret}\n`;
  const nodes = machines(state.overview?.nodes.filter(node => node.health === 'alive') ?? [])
    .slice(0, 3).map(machine => machine.nodes[0].address);
  if (!nodes.length) nodes.push(state.session.address);
  const keep = (text, file) => `(umask 077; echo ${text} > ${file})\n`;
  return {
    aws: `${variables}export AWS_DEFAULT_REGION=us-east-1\n` +
      `aws --endpoint-url ${endpoint} s3 ls${!object ? '' : ` ${quoted(`s3://${place}/`)}`}`,
    rclone: `# in ~/.config/rclone/rclone.conf\n[vortex]\ntype = s3\nprovider = Other\naccess_key_id = ${id}\n` +
      `secret_access_key = ${secret}\nendpoint = ${endpoint}\nregion = us-east-1` +
      // Otherwise rclone tries to create the bucket, which this key may not.
      (place.includes('/') ? '\nno_check_bucket = true' : ''),
    restic: `${variables}restic -r ${quoted(`s3:${endpoint}/${place}/restic`)} init`,
    s3fs: `${keep(`${id}:${secret}`, '~/.passwd-s3fs')}` +
      `s3fs ${quoted(place.replace('/', ':/'))} /mnt/vortex -o url=${endpoint},use_path_request_style`,
    ...key && {
      mount: `${keep(key, 'vortex.key')}` +
        `vortex --connect ${nodes} \\\n  --key vortex.key mount --path ${quoted(path)} /mnt/vortex`,
      'C++': `// vortex.key contains ${key}\n#include <vortex/vortex.h>\n\nauto client = vortex::Client::connect(\n` +
        `    {.addresses = {${nodes.map(node => `"${node}"`).join(', ')}}, .key_file = "vortex.key"});`,
    },
  };
}

// A key must not outlive its revocation through another one.
export const showsSecrets = () => may('a');

export function showSettings(key) {
  const all = settings(key);
  let program = 'aws';
  dialog({
    title: key.key ? 'Your new access key' : `Settings for ${key.label || key.id}`,
    body: redraw => html`
      ${key.key ? html`<p>Copy it now: it is not shown again.
        ${showsSecrets() ? 'The settings for S3 stay available.' : ''}</p>
        ${snippet(key.key)}` : ''}
      ${choice('Program', Object.keys(all).map(name => [name, name]), program, name => redraw(void (program = name)))}
      ${snippet(all[program])}`,
  });
}
