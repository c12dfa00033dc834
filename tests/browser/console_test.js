// Uses the console as people do. The steps build on each other.
const assert = require('node:assert/strict');
const {execFileSync} = require('node:child_process');
const {randomBytes} = require('node:crypto');
const fs = require('node:fs');
const {button, confirm, inDialog, names, nodes, open, origin, rootKey, run, runSteps, shows, signIn, until, vortex} =
  require('./support.js');

const FOLDER = process.env.FOLDER, LARGE = randomBytes(5 << 20);
const MARKUP = '<img src=x onerror=alert(1)>.html', SCRIPT = '<script>document.title = "ran"</script>';
let page, guestKey;

const health = word => page.locator('.bar').getByText(word, {exact: true}).waitFor();
const nodeRow = index => page.locator('.nodes > li', {hasText: nodes[index - 1].address});

async function tabTo(target, key = 'Tab') {
  await target.waitFor();
  for (let presses = 0; !await target.evaluate(element => element === document.activeElement); ++presses) {
    assert(presses < 100, `the keyboard does not reach ${target}`);
    await page.keyboard.press(key);
  }
}

const STEPS = {
  async 'a wrong key is refused, and the right one shows a healthy cluster'(opened) {
    page = opened;
    await signIn(page, 'vxkey1wrong');
    await page.getByRole('alert').waitFor();
    await signIn(page, rootKey);
    await shows('All 5 nodes are up, and every chunk has all its copies.');
    assert.equal(await page.locator('.ring .arc').count(), 5);
    assert.equal(await page.evaluate(() => document.cookie), '');
  },

  async 'a directory is created with the keyboard only'() {
    await tabTo(page.getByRole('link', {name: 'Files'}), 'Shift+Tab');
    await page.keyboard.press('Enter');
    await tabTo(button('New directory'));
    await page.keyboard.press('Enter');
    await page.locator('dialog input:focus').waitFor();
    await page.keyboard.type('photos\n');
    await page.getByRole('dialog').waitFor({state: 'hidden'});
    await tabTo(page.getByRole('link', {name: 'photos'}));
    await page.keyboard.press('Enter');
    await shows('This directory is empty.');
  },

  async 'files are uploaded by choosing and by dropping them'() {
    fs.writeFileSync(`${FOLDER}/large.bin`, LARGE);
    await page.locator('#picker').setInputFiles([`${FOLDER}/moon.png`, `${FOLDER}/large.bin`]);
    await button('large.bin').waitFor();
    await button('moon.png').waitFor();
    assert(run(['cat', '/photos/large.bin']).equals(LARGE));
    async function drop(text) {
      const dataTransfer = await page.evaluateHandle(([content, name]) => {
        const transfer = new DataTransfer();
        transfer.items.add(new File([content], name, {type: 'text/html'}));
        return transfer;
      }, [text, MARKUP]);
      await page.locator('.entries').dispatchEvent('drop', {dataTransfer});
    }
    await drop('old');
    await button(MARKUP).waitFor();
    await drop(SCRIPT);
    await button('Replace').waitFor();
    assert.equal(run(['cat', `/photos/${MARKUP}`]).toString(), 'old');
    await button('Replace').click();
    await page.getByRole('row', {name: `${SCRIPT.length} B`}).waitFor();
  },

  async 'a file is previewed, downloaded, and shown on the ring'() {
    await button('moon.png').click();
    await until('the picture', () => page.locator('.viewer img').evaluate(picture => picture.naturalWidth === 200));
    await button('large.bin').click();
    await shows(/^2 chunks with/);
    assert(await page.locator('.ring .chunk').count() >= 4);
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByText('Download').click()]);
    assert(fs.readFileSync(await download.path()).equals(LARGE));
  },

  async 'an uploaded page is shown as text, and its shared link runs no script'() {
    await button(MARKUP).click();
    assert.equal(await page.getByLabel('Preview').textContent(), SCRIPT);
    await button('Share…').click();
    await inDialog('Create link').click();
    const other = await page.context().newPage();
    const response = await other.goto(await page.locator('dialog code').textContent());
    assert.equal(await response.text(), SCRIPT);
    assert.equal(await other.title(), '');
    await other.close();
    await confirm('Close');
  },

  async 'files are renamed, moved and found, and a policy is set'() {
    vortex('mkdir', '/photos/old');
    await button('Rename moon.png').click();
    await page.getByLabel('New name').fill('large.bin');
    await inDialog('Rename').click();
    await page.getByRole('dialog').getByText('exists').waitFor();
    await page.getByLabel('New name').fill('luna.png');
    await confirm('Rename');
    await button('Move luna.png').click();
    await page.getByLabel('Into the directory').fill('/photos/old');
    await confirm('Move');
    await page.getByRole('searchbox').fill('LUNA');
    await page.keyboard.press('Enter');
    await button('old/luna.png').waitFor();
    await page.getByRole('searchbox').fill('');
    await button('large.bin').waitFor();
    await button('Change…').click();
    await page.getByLabel('Copies', {exact: true}).fill('4');
    await confirm('Save');
    assert.equal(vortex('policy', 'get', '/photos').replicas, 4);
  },

  async 'a deletion can be undone, and otherwise happens even if the page is left'() {
    // In one step of the page, so that a slow machine cannot miss the time for it.
    await button('Delete large.bin').evaluate(async element => {
      element.click();
      await null;
      [...document.querySelectorAll('.toast button')].find(one => one.textContent === 'Undo').click();
    });
    await button(`Delete ${MARKUP}`).click();
    await button(MARKUP).waitFor({state: 'hidden'});
    await page.reload();
    await until('the file is deleted', () => !names('/photos').includes(MARKUP));
    assert.deepEqual(names('/photos'), ['large.bin', 'old']);
  },

  async 'a directory is restored from the trash, and a file whose name is in use under another one'() {
    await button('Delete old').click();
    await shows('It can be restored from the trash for 1 day');
    await confirm('Delete');
    await open('Trash', 'Trash');
    await button('Restore photos/old').waitFor();
    assert.equal(await button('Restore photos/old/luna.png').count(), 0);
    await button('Restore photos/old').click();
    await button('Restore photos/old').waitFor({state: 'hidden'});
    assert.deepEqual(names('/photos/old'), ['luna.png']);
    run(['store', '-', `/photos/${MARKUP}`], 'new');
    await button(`Restore photos/${MARKUP}`).click();
    await page.getByLabel('New path').fill('/photos/page.html');
    await confirm('Restore');
    await shows('The trash has nothing here.');
    assert.equal(run(['cat', '/photos/page.html']).toString(), SCRIPT);
    assert.equal(run(['cat', `/photos/${MARKUP}`]).toString(), 'new');
  },

  async 'rclone works with the pasted settings of a new key'() {
    await open('Access', 'Access');
    await button('New key').click();
    await page.getByLabel('Label').fill('guest');
    await page.getByLabel('Path').fill('/photos');
    await page.getByRole('combobox', {name: 'Rights'}).selectOption('r');
    await inDialog('Create key').click();
    await inDialog('rclone').click();
    const [key, settings] = await page.locator('dialog code').allTextContents();
    guestKey = key;
    fs.writeFileSync(`${FOLDER}/rclone.conf`, settings);
    const words = ['--config', `${FOLDER}/rclone.conf`, 'cat', 'vortex:photos/large.bin'];
    assert(execFileSync('rclone', words, {maxBuffer: 2 * LARGE.length}).equals(LARGE));
    await confirm('Close');
  },

  async 'nothing is wider than a telephone'() {
    await page.setViewportSize({width: 360, height: 700});
    for (const [view, part] of [['Overview', '.node'], ['Files', '.listing'], ['Buckets', '.cards'],
      ['Access', '.access']]) {
      await open(view, view === 'Overview' ? '' : view);
      await page.locator(part).first().waitFor();
      await until(`${view} fits`, () => page.evaluate(() => document.documentElement.scrollWidth === 360));
    }
    await page.setViewportSize({width: 1280, height: 720});
  },

  async 'a node is drained after a preview, and that is cancelled'() {
    await open('Overview', '');
    await health('Healthy');
    await nodeRow(4).getByRole('button').click();
    await button('Preview draining').click();
    await shows(/would move, \d+% of all copies/);
    await button('Drain…').click();
    await confirm('Drain');
    await nodeRow(4).getByText('draining', {exact: true}).waitFor();
    await button('Cancel draining').click();
    await nodeRow(4).getByText('alive').waitFor();
    await health('Healthy');
  },

  async 'a machine with several disks shows their encryption'() {
    const rows = await page.evaluate(async () => {
      const {state, update} = await import(new URL('state.js', document.querySelector('script[type=module]').src));
      const {overview} = state;
      const joined = overview.nodes.map((node, i) => ({...node, machine: i < 2 ? 'a' : 'b', encrypted: i < 3}));
      update({overview: {...overview, nodes: joined}});
      await null;  // the page is drawn in a microtask
      const text = document.querySelector('.nodes').textContent;
      update({overview});
      return text;
    });
    assert.match(rows, /2 nodes · encrypted.*3 nodes · 1 encrypted/s);
  },

  async 'the maintenance of a machine is started and stopped'() {
    await nodeRow(3).getByRole('button').click();
    await button('Start maintenance…').click();
    await confirm('Start');
    await health('Maintenance');
    await button('Stop maintenance').first().click();
    await health('Healthy');
    await nodeRow(3).getByRole('button').first().click();
  },

  async 'a node dies, its copies are replaced, and it is evicted'() {
    run(['store', '-', '/late.bin'], randomBytes(1 << 20));
    const place = () => vortex('where', '/late.bin').extents[0];
    await until('the owners have the chunk', () => {
      const {holders, owners} = place();
      return String(holders.sort()) === String(owners.sort());
    });
    await button('Pause repair').click();
    await confirm('Pause');
    await shows('Repair is paused');
    const {holders} = place();
    const victim = vortex('nodes').nodes.find(node => holders.includes(node.id) && node.address !== nodes[0].address);
    const {index} = nodes.find(node => node.address === victim.address);
    vortex('dev', 'kill', String(index));
    await shows(/^1 node is down, and \d+ chunks? lacks? a copy/);
    await nodeRow(index).getByText('dead').waitFor();
    await page.locator('.timeline').getByText(`${victim.address} is dead`).first().waitFor();
    await page.getByLabel('Background work').getByRole('button', {name: 'Resume repair'}).click();
    await shows('1 node is down, but no copy is missing.');
    await shows(`vortex evict ${victim.name}`);
    await button('Evict…').first().click();
    // The cluster refuses until the replicas of the node are replaced.
    await until('the node is evicted', async () => {
      await inDialog('Evict').click();
      await page.locator('dialog [aria-busy=true]').waitFor({state: 'detached'});
      return !await page.getByRole('dialog').isVisible();
    });
    await shows('All 4 nodes are up, and every chunk has all its copies.');
    await page.locator('.graph', {hasText: 'Throughput'}).waitFor();
  },

  async 'an erasure code is set, and its shards and the saved space are shown'() {
    vortex('mkdir', '/archive');
    run(['store', '-', '/archive/coded.bin'], randomBytes(1 << 20));
    await open('Files', 'Files');
    await open('archive', 'archive');
    await button('coded.bin').waitFor();
    await button('Change…').click();
    await page.locator('input[name=code]').fill('4+2');
    await inDialog('Save').click();
    await shows('needs 6 disks');
    await page.locator('input[name=code]').fill('2+1');
    await inDialog('Save').click();
    await shows('150% of their size');
    await confirm('Close');
    vortex('policy', 'apply', '/archive', '--wait');
    await button('coded.bin').click();
    await shows('1 chunk with 3 shards (2+1), on 3 nodes');
    assert.equal(await page.locator('.ring .shard').count(), 3);
    await open('Overview', '');
    await shows('saved by coding');
  },

  async 'a limited key is offered only what it may do'() {
    await button('Sign out').click();
    await signIn(page, guestKey);
    await shows('All 4 nodes are up.');
    assert.doesNotMatch(await page.locator('#page').innerText(), /Access|Activity|Background work|Preview|chunks\n/);
    await open('Files', 'Files');
    await open('photos', 'photos');
    await button('large.bin').waitFor();
    assert.equal(await page.getByRole('button', {name: /Upload|New directory|Delete|Rename|Change/}).count(), 0);
  },

  async 'an administrator creates a user, who starts in her files and makes a key'() {
    await button('Sign out').click();
    await signIn(page, rootKey);
    await open('Access', 'Access');
    await button('New user').click();
    await page.getByLabel('Name').fill('ada');
    await page.getByLabel('Password').fill('correct horsé');
    await page.getByLabel('Home').fill('/home/ada');
    await confirm('Create user');
    await button('Change ada').waitFor();
    vortex('retention', 'set', '/home/ada', '--mode', 'governance', '--for', '1d');
    run(['store', '-', '/home/ada/contract.txt'], 'signed');
    await button('Sign out').click();
    await page.getByLabel('Password or secret key').fill('correct horsé');
    await signIn(page, 'ada');
    await button('contract.txt').click();
    await shows('Retained until');
    assert.doesNotMatch(await page.locator('#page').innerText(), /Overview/);
    await open('Access', 'Access');
    await button('New key').click();
    await inDialog('Create key').click();
    await shows('s3://home/ada/');
    await confirm('Close');
    await shows('all those of ada');
    assert.doesNotMatch(await page.locator('#page').innerText(), /Join tokens|New user|root/);
  },

  async 'an expired session leads back to the form'() {
    // The page stays open while its cookie is replaced by one of a short session.
    const headers = {Authorization: `Bearer ${rootKey}`};
    await page.request.post(`${origin}/_/api/session?expires=1s`, {headers});
    await until('the session expires',
      async () => (await page.request.get(`${origin}/_/api/session`)).status() === 401);
    await page.evaluate(() => { location.hash = '#/files/home/ada'; });
    await shows('Your session has ended.');
  },
};

runSteps(STEPS);
