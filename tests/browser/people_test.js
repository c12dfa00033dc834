// What administrators set up, and users work with. The steps build on each other.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const {button, confirm, createUser, inDialog, names, open, origin, rootKey, run, runSteps, shows, signIn,
  until, vortex} = require('./support.js');

const OWN = {headers: {'X-Vortex-Console': '1'}};
const part = (page, name) => page.getByRole('region', {name, exact: true});
const views = page => page.locator('nav a').allInnerTexts();
const content = path => run(['cat', path]).toString();

// `fields`: values by the beginning of their labels.
async function submit(page, opener, fields, action = 'Save') {
  await opener.click();
  for (const [label, value] of Object.entries(fields)) {
    const input = page.getByRole('dialog').getByLabel(new RegExp(`^${label}`));
    await (typeof value === 'boolean' ? input.setChecked(value) : input.fill(value));
  }
  await confirm(action);
}

const change = (page, name, fields) => submit(page, part(page, name).getByRole('button'), fields);

async function becomes(page, name, password = '') {
  await button('Sign out').click();
  await page.getByLabel('Password or secret key').fill(password);
  await signIn(page, name);
  await button('Sign out').waitFor();
}

const upload = (page, name, text) =>
  page.locator('#picker').setInputFiles({name, mimeType: 'text/plain', buffer: Buffer.from(text)});

async function s3(page, method, path, query = '', data = undefined) {
  const signed = await page.request.post(`${origin}/_/api/presign`, {...OWN, params: {method, path, query}});
  const response = await page.request.fetch(origin + (await signed.json()).link, {method, data});
  assert(response.ok(), await response.text());
  return response.text();
}

runSteps({
  async 'a bucket is created, and gets versioning, a lock and lifecycle rules'(page) {
    await signIn(page, rootKey);
    for (const name of ['home', 'vault']) {
      await open('Buckets', /Buckets\s*$/);
      await submit(page, button('New bucket'), {Name: name}, 'Create bucket');
      await change(page, 'Versioning', {Keep: true});
      await part(page, 'Versioning').getByText('Enabled').waitFor();
    }
    await change(page, 'Object lock', {Days: '3'});
    await shows('3 days in governance mode');
    run(['store', '-', '/vault/deed'], 'mine');
    assert.equal(vortex('stat', '/vault/deed').lock.mode, 'governance');
    await change(page, 'Lifecycle', {Prefix: 'a&b/', 'Days for objects': '30'});
    await change(page, 'Lifecycle', {'Days for earlier': '7'});
    assert.match(await s3(page, 'GET', '/vault', 'lifecycle'), /a&amp;b\/.*<Days>30<.*<NoncurrentDays>7</s);
    await change(page, 'Lifecycle', {'a&b': false, 'All keys': false});
    await part(page, 'Lifecycle').getByText('Off').waitFor();
  },

  async 'a bucket policy makes it public, until it is removed'(page) {
    await part(page, 'Bucket policy').getByRole('button').click();
    await inDialog('Let everyone read').click();
    await confirm('Save');
    await shows('Allow s3:GetObject for everyone (public)');
    assert.equal(await (await fetch(`${origin}/vault/deed`)).text(), 'mine');
    await change(page, 'Bucket policy', {Policy: ''});
    assert(!(await fetch(`${origin}/vault/deed`)).ok);
  },

  async 'a home gets a quota, a snapshot and a schedule'(page) {
    createUser('ada', 'correct horse');
    vortex('mkdir', '-p', '/home/ada/old/deep');
    for (const name of ['a', 'b', 'c', 'd', 'old/deep/e'])
      run(['store', '-', `/home/ada/${name}`], name.at(-1).repeat(1024));
    await open('Usage', 'Usage');
    await submit(page, button('New quota'), {Directory: '/home/ada', Space: '1MiB'});
    await open('/home/ada', 'ada');
    await change(page, 'Quota', {Files: '100'});
    const [quota] = vortex('quota', 'get', '/home/ada').quotas;
    assert.deepEqual([quota.bytes_max, quota.files_max], [1 << 20, 100]);
    for (const name of ['monday', 'tuesday']) await submit(page, button('Take…'), {Name: name}, 'Take snapshot');
    await submit(page, button('Delete the snapshot tuesday'), {}, 'Delete');
    assert.deepEqual(names('/home/ada/.snapshots'), ['monday']);
    vortex('policy', 'set', '/home/ada', 'class=hdd', '--force');
    await page.reload();
    await change(page, 'Policy', {Schedule: '1h:24', 'Disk class': 'any'});
    assert.equal(vortex('policy', 'get', '/home/ada').class, 'any');
    assert.equal(vortex('policy', 'get', '/home/ada').snapshots, '1h:24');
  },

  async 'a user sees the sizes of her directories, her snapshots and her usage'(page) {
    await becomes(page, 'ada', 'correct horse');
    await page.getByRole('row', {name: /old 1 KiB/}).waitFor();
    assert.deepEqual(await views(page), ['Files', 'Trash', 'Usage', 'Access']);
    await open('monday', 'monday');
    await button('a').waitFor();
    await open('Usage', 'Usage');
    await shows('5 KiB in 5 files');
    await shows('of 1 MiB');
    assert.equal(await page.locator('main button').count(), 0);
  },

  async 'several entries are downloaded, moved and deleted'(page) {
    const box = name => page.getByLabel(`Select ${name}`, {exact: true}), downloads = [];
    await open('Files', 'ada');
    await box('a').click();
    await box('c').click({modifiers: ['Shift']});
    await shows('3 selected');
    page.on('download', download => downloads.push(download.suggestedFilename()));
    await button('Download').click();
    await until('three downloads', () => String(downloads.sort()) === 'a,b,c');
    await submit(page, button('Move…'), {Into: '/home/ada/old'}, 'Move');
    assert.deepEqual(names('/home/ada/old'), ['a', 'b', 'c', 'deep']);
    await page.getByRole('row', {name: /old 4 KiB/}).waitFor();
    await box('all').click();
    await submit(page, button('Delete'), {}, 'Delete');
    await upload(page, 'plan +ü.txt', 'first');
    await button('plan +ü.txt').waitFor();
    assert.deepEqual([...(await s3(page, 'GET', '/home', 'prefix=ada/')).matchAll(/<Key>(.*?)</g)].map(found => found[1]),
      ['ada/', 'ada/plan +ü.txt']);
    await button('Delete old').waitFor({state: 'hidden'});
  },

  async 'a replaced version is viewed, downloaded and restored, and so is a deleted object'(page) {
    const name = 'plan +ü.txt', path = `/home/ada/${name}`;
    await upload(page, name, 'second');
    await button('Replace').click();
    await page.getByRole('row', {name: '6 B'}).waitFor();
    await button(name).click();
    await part(page, 'Versions').getByRole('button', {name: '5 B'}).click();
    await page.getByLabel('Preview').getByText('first').waitFor();
    const [download] = await Promise.all([page.waitForEvent('download'), button('Download this version').click()]);
    assert.equal(fs.readFileSync(await download.path(), 'utf8'), 'first');
    await submit(page, button('Restore this version'), {}, 'Restore');
    assert.equal(content(path), 'first');
    await part(page, 'Versions').getByRole('listitem').nth(2).waitFor();
    await s3(page, 'DELETE', path);
    await button('Close the details').click();
    await button('Deleted objects…').click();
    const restorer = hasText => page.getByRole('dialog').getByRole('listitem').filter({hasText}).getByRole('button').last();
    await submit(page, restorer(name), {}, 'Restore');
    assert.equal(content(path), 'first');
    await button('Deleted objects…').click();
    await submit(page, restorer('old/deep/e'), {}, 'Restore');
    assert.equal(content('/home/ada/old/deep/e'), 'e'.repeat(1024));
  },

  async 'she changes her password, and stays signed in'(page) {
    await open('Access', 'Access');
    await submit(page, button('Change password…'), {Old: 'correct horse', New: 'battery staple'}, 'Change password');
    await open('Files', 'ada');
    await button('plan +ü.txt').waitFor();
    await becomes(page, 'ada', 'battery staple');
  },

  async 'tenants are created, changed and removed'(page) {
    await becomes(page, rootKey);
    await open('Tenants', 'Tenants');
    for (const name of ['acme', 'globex', 'gone'])
      await submit(page, button('New tenant'), {Name: name, Space: '1GiB'}, 'Create tenant');
    await submit(page, button('Change globex'), {Requests: '500', Disabled: true});
    await submit(page, button('Remove gone'), {}, 'Remove');
    await submit(page, part(page, 'acme').getByText('New administrator'),
      {Name: 'grace', Password: 'correct horse'}, 'Create user');
    assert.deepEqual(vortex('tenant', 'list').tenants
      .map(one => [one.name, one.quota_bytes, one.requests_per_s, one.disabled]),
      [['acme', 1 << 30, null, false], ['globex', 1 << 30, 500, true]]);
  },

  async 'the administrator of a tenant manages its users and quotas'(page) {
    await becomes(page, 'acme/grace', 'correct horse');
    assert.equal(page.url(), `${origin}/_/#/files/tenants/acme`);
    await open('Access', 'Access');
    await submit(page, button('New group'), {Name: 'staff'}, 'Create group');
    await submit(page, button('New user'), {Name: 'alan', Groups: 'staff', Home: '/tenants/acme/alan'}, 'Create user');
    assert.deepEqual(vortex('user', 'show', 'acme/alan').groups, ['acme/staff']);
    assert.doesNotMatch(await page.locator('#page').innerText(), /globex|\bada\b|root|Join tokens|Overview|Tenants/);
    await open('Files', 'Files');
    await open('alan', 'alan');
    await change(page, 'Quota', {Space: '2MiB'});
    assert.equal(await button('Take…').count() + await page.getByRole('alert').count(), 0);
    await open('Usage', 'Usage');
    await part(page, 'acme').getByText('of 1 GiB').waitFor();
    await shows('of 2 MiB');
    assert.doesNotMatch(await page.locator('#page').innerText(), /globex|\bada\b/);
  },

  async 'she gets nothing about the cluster, not even the reports that are kept for other keys'(page) {
    const headers = {Authorization: `Bearer ${vortex('key', 'create', 'r:/vault').key}`};
    for (const name of ['overview', 'stream', 'history', 'status', 'nodes', 'ring', 'events', 'doctor', 'df',
      'cluster/get', 'list?path=/tenants/globex', 'du?arg=/tenants']) {
      assert((await fetch(`${origin}/_/api/overview`, {headers})).ok);
      assert.equal((await page.request.get(`${origin}/_/api/${name}`)).status(), 403, name);
    }
  },

  async 'her bucket has versions, shared links, a website and a public access block'(page) {
    await open('Buckets', 'Buckets');
    await submit(page, button('New bucket'), {Name: 'vault'}, 'Create bucket');
    await change(page, 'Versioning', {Keep: true});
    await change(page, 'Website', {Index: 'index.html', Error: '404.html'});
    await change(page, 'Public access block', {'Refuse new public policies': true});
    await part(page, 'Bucket policy').getByRole('button').click();
    await inDialog('Let everyone read').click();
    await inDialog('Save').click();
    await page.getByRole('dialog').getByRole('alert').getByText(/public/i).waitFor();
    await confirm('Cancel');
    for (const text of ['first', 'second']) await s3(page, 'PUT', '/tenants/acme/vault/deed', '', text);
    await open('Show the files', 'Files');
    await button('deed').click();
    await button('Share…').click();
    await inDialog('Create link').click();
    assert.equal(await (await fetch(await page.locator('dialog code').textContent())).text(), 'second');
    await confirm('Close');
    await submit(page, button('Restore this version'), {}, 'Restore');
    assert.equal(content('/tenants/acme/vault/deed'), 'first');
  },

  async 'its events go to a webhook'(page) {
    run(['webhook', 'set', 'app', 'http://127.0.0.1:1/', '--tenant', 'acme']);
    await page.evaluate(() => { location.hash = '#/buckets/tenants/acme/vault'; });
    await change(page, 'Notifications', {Webhook: 'app', Suffix: '.jpg', Removed: false});
    await part(page, 'Notifications').getByText('app: ObjectCreated, suffix .jpg').waitFor();
    await change(page, 'Notifications', {app: false});
    run(['webhook', 'remove', 'app']);
  },

  async 'she has a directory audited, and reads only her own ledger'(page) {
    await open('Files', /Files\s*$/);
    await open('alan', 'alan');
    await change(page, 'Policy', {Record: true});
    await upload(page, 'audited.txt', 'text');
    await button('audited.txt').waitFor();
    await open('Ledger', 'Ledger');
    await page.getByRole('row', {name: /acme\/grace.*audited.txt/}).waitFor();
    assert.doesNotMatch(await page.locator('#page').innerText(), /globex|\bada\b/);
  },

  async 'an administrator of the cluster sees the settings of that bucket'(page) {
    await becomes(page, rootKey);
    await open('Tenants', 'Tenants');
    await part(page, 'acme').getByText('Buckets').click();
    await open('vault', 'vault');
    await shows('Begins with index.html');
    await shows('Refuse new public policies');
    await change(page, 'Website', {Index: ''});
    await part(page, 'Website').getByText('Off').waitFor();
  },

  async 'the background jobs are listed with their state'(page) {
    await open('Jobs', 'Jobs');
    await page.getByRole('row', {name: /trash-expiry.*Ok/}).first().waitFor();
  },

  async 'the whole ledger is read in pages, filtered, and has a checkpoint'(page) {
    vortex('mkdir', ...Array.from({length: 100}, (_, index) => `/tenants/acme/alan/${index}`));
    await open('Ledger', 'Ledger');
    await button('Earlier entries').click();
    await shows('globex');
    await page.getByLabel('Filter by path').fill('/tenants/acme/alan/42');
    await page.keyboard.press('Enter');
    await until('one entry is left', async () => await page.locator('tbody tr').count() === 1);
    await button('Checkpoint…').click();
    const shown = await page.locator('dialog .snippet code').textContent();
    assert.equal(shown.split('\n')[0], vortex('ledger', 'checkpoint').checkpoint.split('\n')[0]);
  },
});
