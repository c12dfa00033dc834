// The OpenID Connect provider of npm at the address that the nodes know, and a load balancer in front of them.
const {generateKeyPairSync, randomUUID} = require('node:crypto');
const {once} = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const {default: OidcProvider} = require('oidc-provider');
const {nodes} = require('./support.js');

const {FOLDER, ISSUER} = process.env, CLIENT_SECRET = fs.readFileSync(`${FOLDER}/client.secret`, 'utf8');
const certificate = name =>
  ({cert: fs.readFileSync(`${FOLDER}/${name}.pem`), key: fs.readFileSync(`${FOLDER}/${name}.key`)});

const newKey = (alg, modulusLength = 2048) => ({alg, kid: randomUUID(),
  key: generateKeyPairSync(alg === 'RS256' ? 'rsa' : 'ec', {modulusLength, namedCurve: 'P-256'}).privateKey});

// Each request for a path goes to another node than the previous one. Returns the origin.
async function startBalancer() {
  const turns = {};
  const server = http.createServer((request, response) => {
    const {method, headers, url} = request, route = `${method === 'GET'} ${url.split('?')[0]}`;
    turns[route] = ((turns[route] ?? 0) + 1) % nodes.length;
    request.pipe(http.request(`http://${nodes[turns[route]].http}${url}`, {method, headers, agent: false},
      answer => answer.pipe(response.writeHead(answer.statusCode, answer.headers)))
        .on('error', () => response.destroy()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

class Provider {
  people = {};  // their claims, by subject
  tamper = {};  // by path: a function that returns another body for the response

  async start(origin) {
    this.origin = origin;
    await this.restart(newKey('RS256'));
    this.server = https.createServer(certificate('provider'), (request, response) => this.serve(request, response));
    await once(this.server.listen(new URL(ISSUER).port, '127.0.0.1'), 'listening');
  }

  present(name) {
    this.server.setSecureContext(certificate(name));
  }

  // By default, the claims are not in the ID token, but at the endpoint for user information.
  async restart(signer, settings) {
    const {key, kid, alg} = this.signer = signer;
    const provider = new OidcProvider(ISSUER, {
      clients: [{client_id: 'vortex', client_secret: CLIENT_SECRET, redirect_uris: [`${this.origin}/_/`],
        id_token_signed_response_alg: alg}],
      jwks: {keys: [{...key.export({format: 'jwk'}), kid}]}, cookies: {keys: [kid]}, pkce: {required: () => true},
      claims: {profile: ['preferred_username', 'groups']},
      ttl: {AccessToken: 600, AuthorizationCode: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600},
      findAccount: (_, sub) => ({accountId: sub, claims: () => ({sub, ...this.people[sub]})}), ...settings,
    });
    provider.use(async (context, next) => {
      await next();
      // Its pages would load a font from the internet.
      if (typeof context.body === 'string') context.body = context.body.replace(/@import url\(.*?\);/, '');
      if (this.tamper[context.path] && context.oidc?.body?.code !== 'vortex-probe')
        Object.assign(context, {body: this.tamper[context.path](context.body), status: 200});
    });
    this.serve = provider.callback();
  }
}

module.exports = {CLIENT_SECRET, Provider, newKey, startBalancer};
