// Signs in with a real provider, through a load balancer without affinity. The steps build on each other.
const assert = require('node:assert/strict');
const {createHmac, createPublicKey, sign} = require('node:crypto');
const fs = require('node:fs');
const {CLIENT_SECRET, Provider, newKey, startBalancer} = require('./provider.js');
const {button, confirm, inDialog, names, nodes, open, rootKey, runSteps, shows, until, vortex} =
  require('./support.js');

const provider = new Provider();
let origin;

const user = name => vortex('user', 'show', name);
const encode = object => Buffer.from(JSON.stringify(object)).toString('base64url');
const claimsOf = token => JSON.parse(Buffer.from(token.split('.')[1], 'base64url'));
const cookiesOf = async page =>
  (await page.context().cookies(`${origin}/_/api/`)).map(one => `${one.name}=${one.value}`).join('; ');
const statuses = Cookie =>
  Promise.all(nodes.map(async node => (await fetch(`http://${node.http}/_/api/session`, {headers: {Cookie}})).status));

function token(claims, {alg, kid, key} = provider.signer, header = {}) {
  const text = `${encode({alg, kid, ...header})}.${encode(claims)}`;
  const signature = alg === 'HS256' ? createHmac('sha256', key).update(text).digest()
    : alg === 'none' ? '' : sign('sha256', Buffer.from(text), {key, dsaEncoding: 'ieee-p1363'});
  return `${text}.${signature.toString('base64url')}`;
}

const replaceToken = make => {
  provider.tamper['/token'] = body => ({...body, id_token: make(claimsOf(body.id_token), body.id_token)});
};

async function signInAs(page, subject, name, groups) {
  provider.people[subject] = {preferred_username: name, groups};
  await page.context().clearCookies();
  await page.goto(`${origin}/_/`);
  await button('Sign in with localhost').click();
  await page.locator('[name=login]').fill(subject);
  await page.locator('[name=password]').fill('any');
  await button('Sign-in').click();
  await button('Continue').click();
}

async function refused(page, why) {
  await page.getByRole('alert').or(button('Sign out')).first().waitFor();
  assert.match(await page.locator('#page').innerText(), why);
  assert.deepEqual(await statuses(await cookiesOf(page)), [401, 401, 401]);
}

// The requests of the page, without the time for loading it. The provider still knows the browser.
const ask = (method, query = '', Cookie = '') =>
  fetch(`${origin}/_/api/provider${query}`, {method, headers: {'X-Vortex-Console': '1', Origin: origin, Cookie}});

async function attempt(page) {
  const begun = await ask('POST'), back = await page.request.get((await begun.json()).url, {maxRedirects: 0});
  return {query: new URL(back.headers().location).search, cookie: begun.headers.get('set-cookie').split(';')[0]};
}

async function finish({query, cookie}) {
  const response = await ask('PUT', query, cookie);
  assert.equal(response.headers.has('set-cookie'), response.ok);
  return response.ok ? 'accepted' : (await response.json()).error.message;
}

const STEPS = {
  async 'a person signs in, and gets a user with a home and the groups of the claim'(page) {
    vortex('group', 'create', 'staff', 'rw:/team');
    vortex('group', 'create', 'readers', 'r:/library');
    await signInAs(page, 'subject-1', 'ada', ['unknown', '/staff']);
    await shows('This directory is empty.');
    assert.equal(page.url(), `${origin}/_/#/files/home/ada`);
    assert.deepEqual(user('ada').groups, ['staff']);
    assert(user('ada').provider);
    await page.locator('#picker').setInputFiles(`${process.env.FOLDER}/moon.png`);
    await button('moon.png').waitFor();
    assert.equal(vortex('stat', '/home/ada/moon.png').uid, user('ada').uid);
  },

  async 'she cannot outlast the provider with a key or a password'(page) {
    await open('Access', 'Access');
    await button('New key').click();
    await inDialog('Create key').click();
    await confirm('Close');
    assert.deepEqual(vortex('key', 'list', '--user', 'ada').keys.map(key => Boolean(key.expires)), [true, true]);
    const headers = {'X-Vortex-Console': '1', 'X-Vortex-Password': btoa('correct horse')};
    assert.equal((await page.request.post(`${origin}/_/api/user/set?arg=ada`, {headers})).status(), 403);
  },

  async 'the session is valid at all nodes for 12 hours, cannot be extended, and ends at all of them'(page) {
    const cookie = await cookiesOf(page), expires = cookie.split('.')[3];
    assert.equal(Math.round((expires - Date.now()) / 3600e3), 12);
    assert.deepEqual(await statuses(cookie), [200, 200, 200]);
    assert.deepEqual(await statuses(cookie.replace(expires, `${expires}0`)), [401, 401, 401]);
    await button('Sign out').click();
    await button('Sign in').waitFor();
    assert.deepEqual(await statuses(cookie), [401, 401, 401]);
  },

  async 'the page shows why a forged, an expired and a replayed token are refused'(page) {
    let earlier;
    for (const [why, make] of [
      [/not signed with a key/,
        (claims, real) => (earlier = real).replace(/\..*\./, `.${encode({...claims, sub: 'x'})}.`)],
      [/has expired/, claims => token({...claims, exp: claims.iat - 61})], [/another sign-in/, () => earlier]]) {
      replaceToken(make);
      await Promise.all([page.waitForEvent('load'), button('Sign in with localhost').click()]);
      await refused(page, why);
    }
  },

  async 'other wrong tokens are refused'(page) {
    const {kid, key} = provider.signer, other = {...newKey('RS256'), kid}, weak = newKey('RS256', 1024);
    const published = signer => ({...createPublicKey(signer.key).export({format: 'jwk'}), kid: signer.kid});
    provider.tamper['/jwks'] = ({keys}) => ({keys: [...keys, published(weak)]});
    const changed = changes => claims => token({...claims, ...changes});
    for (const [why, make] of [
      [/accepted/, changed({})], [/not signed with a key/, claims => token(claims, other, {jwk: published(other)})],
      [/not signed with a key/, claims => token(claims, weak)],
      [/RS256 or ES256/, claims => token(claims, {alg: 'none'})],
      [/RS256 or ES256/, claims =>
        token(claims, {alg: 'HS256', kid, key: createPublicKey(key).export({type: 'spki', format: 'pem'})})],
      [/extension/, claims => token(claims, provider.signer, {crit: ['x']})], [/missing/, () => 7],
      [/another issuer/, changed({iss: 'https://other'})], [/another client/, changed({aud: 'other'})],
      [/another client/, changed({aud: ['vortex', 'other'], azp: 'other'})], [/expired/, changed({exp: undefined})],
      [/not valid yet/, changed({nbf: 1e11})], [/another sign-in/, changed({nonce: undefined})],
      [/no subject/, changed({sub: ''})], [/another subject/, changed({sub: 'subject-2'})]]) {
      replaceToken(make);
      assert.match(await finish(await attempt(page)), why);
    }
    provider.tamper = {};
  },

  async 'a code is of no use in another browser, or twice, even if the provider permits that'(page) {
    const [own, stolen] = [await attempt(page), await attempt(page)], code = /code=[^&]*/;
    assert.match(await finish({query: stolen.query}), /not begun in this browser/);
    assert.match(await finish({...own, query: stolen.query}), /not begun in this browser/);
    assert.match(await finish({...own, query: own.query.replace(code, stolen.query.match(code)[0])}), /invalid_grant/);
    let first;
    provider.tamper['/token'] = body =>
      first ??= {id_token: token({...claimsOf(body.id_token), ...provider.people['subject-1']})};
    assert.equal(await finish(own), 'accepted');
    assert.match(await finish(own), /completed already/);
    provider.tamper = {};
    assert.match(await finish(own), /invalid_grant/);
  },

  async 'the provider changes to a key for ES256; a renamed person keeps her user, and gets her new groups'(page) {
    const withdrawn = provider.signer;
    await provider.restart(newKey('ES256'), {features: {userinfo: {enabled: false}}});
    await signInAs(page, 'subject-1', 'countess', 'readers');
    await button('moon.png').waitFor();
    assert.deepEqual(user('ada').groups, ['readers']);
    for (const signer of [withdrawn, {...newKey('ES256'), kid: provider.signer.kid}]) {
      replaceToken(claims => token(claims, signer));
      assert.match(await finish(await attempt(page)), /not signed with a key/);
    }
    provider.tamper = {};
  },

  async 'a disabled user is refused, and one without groups loses her sessions'(page) {
    const cookie = await cookiesOf(page);
    vortex('user', 'set', 'ada', '--disable');
    assert.match(await finish(await attempt(page)), /is disabled/);
    vortex('user', 'set', 'ada', '--enable');
    assert.deepEqual(await statuses(cookie), [200, 200, 200]);
    provider.people['subject-1'].groups = [];
    assert.match(await finish(await attempt(page)), /none of your groups/);
    assert.deepEqual(await statuses(cookie), [401, 401, 401]);
  },

  async 'a person gets neither a local user, nor that of another subject, nor the home of a removed one'(page) {
    vortex('user', 'create', 'grace', '--home', '/home/grace');
    await signInAs(page, 'subject-2', 'ada', ['staff']);
    await refused(page, /ada belongs to another user/);
    provider.people['subject-2'].preferred_username = 'grace';
    assert.match(await finish(await attempt(page)), /grace belongs to another user/);
    vortex('user', 'remove', 'grace');
    assert.equal(await finish(await attempt(page)), 'accepted');
    assert.equal(user('grace').home, null);
  },

  async 'the groups of a tenant make a user of that tenant'(page) {
    vortex('tenant', 'create', 'acme');
    await signInAs(page, 'subject-3', 'ada', ['acme/admins']);
    await shows('This directory is empty.');
    assert.equal(page.url(), `${origin}/_/#/files/tenants/acme/home/ada`);
    provider.people['subject-3'].groups.push('staff');
    assert.equal(await finish(await attempt(page)), 'accepted');
    assert.deepEqual(user('acme/ada').groups, ['acme/admins']);
    vortex('user', 'remove', 'acme/ada');
    assert.match(await finish(await attempt(page)), /same tenant/);
    provider.people['subject-3'] = {preferred_username: 'acme/eve', groups: ['staff']};
    assert.match(await finish(await attempt(page)), /contains a slash/);
    vortex('rm', '-r', '/tenants/acme/home');
    vortex('ln', '-s', '../../home', '/tenants/acme/home');
    provider.people['subject-3'] = {preferred_username: 'eve', groups: ['acme/admins']};
    assert.equal(await finish(await attempt(page)), 'accepted');
    assert.deepEqual(names('/home'), ['ada', 'grace']);
  },

  async 'doctor shows that the provider refuses the client, until that has ended'(page) {
    const findings = () => JSON.stringify(vortex('doctor').findings), begun = await attempt(page);
    const working = provider.serve;
    await provider.restart(provider.signer, {clients: []});
    assert.match(await finish(begun), /invalid_client/);
    await until('the warning', () => /OpenID Connect fails.*invalid_client/.test(findings()));
    provider.serve = working;
    await until('its end', () => !/OpenID/.test(findings()));
  },

  async 'an unknown certificate, and one for another host, are refused'(page) {
    const begun = await attempt(page);
    for (const [name, why] of [['unknown', /not trusted: self.signed/],
    ['elsewhere', /not trusted: hostname mismatch/]]) {
      provider.present(name);
      // Nodes remember a failure for a moment.
      await until(why, async () => {
        const outcome = await finish(begun);
        assert.match(outcome, /not trusted/);
        return why.test(outcome);
      });
    }
  },

  async 'metrics and logs show the failures, and not the secret of the client'() {
    const headers = {Authorization: `Bearer ${rootKey}`}, folder = `${process.env.FOLDER}/cluster`;
    const metrics =
      await Promise.all(nodes.map(async node => (await fetch(`http://${node.http}/_/metrics`, {headers})).text()));
    for (const result of ['accepted', 'refused', 'failed'])
      assert(metrics.join().includes(`vortex_oidc_sign_ins_total{result="${result}"}`), result);
    const logs = fs.readdirSync(folder).filter(name => name.endsWith('.log'))
      .map(name => fs.readFileSync(`${folder}/${name}`)).join();
    assert(logs.includes('OpenID Connect has failed') && !logs.includes(CLIENT_SECRET.slice(0, 16)));
  },
};

(async () => {
  await provider.start(origin = await startBalancer());
  await runSteps(STEPS, origin);
  process.exit();
})();
