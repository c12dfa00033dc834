// A browser, and the cluster that run.py has started.
const {execFileSync} = require('node:child_process');
const fs = require('node:fs');
const {chromium} = require('playwright-core');

const TIMEOUT_MS = process.env.WAIT_SECONDS * 1000;

const run = (words, input) =>
  execFileSync('vortex', ['--timeout', process.env.WAIT_SECONDS, ...words], {input, stdio: 'pipe', maxBuffer: 1 << 26});
const vortex = (...words) => JSON.parse(run(['--json', ...words]));
const nodes = vortex('dev', 'status').nodes;
const rootKey = fs.readFileSync(`${nodes[0].data}/root.key`, 'utf8').trim();
const origin = `http://${nodes[0].http}`;
const names = path => vortex('ls', path).entries.map(entry => entry.path.slice(path.length + 1));
let page;

const button = name => page.getByRole('button', {name, exact: true});
const inDialog = name => page.getByRole('dialog').getByRole('button', {name, exact: true});
const shows = text => page.getByText(text).first().waitFor();

// The heading gets the focus when the view has changed.
async function open(link, heading) {
  await page.getByRole('link', {name: link, exact: true}).first().click();
  await page.locator('h1:focus', {hasText: heading}).waitFor();
}

async function confirm(action) {
  await inDialog(action).click();
  await page.getByRole('dialog').waitFor({state: 'hidden'});
}

async function until(what, holds) {
  for (const began = Date.now(); !await holds(); await new Promise(resolve => setTimeout(resolve, 100)))
    if (Date.now() - began > TIMEOUT_MS) throw new Error(`waited in vain: ${what}`);
}

// Calls `body` with a page that shows the console. Fails if a script of the page fails, violates its policy, or asks
// another host.
async function withConsole(body, at = origin) {
  const browser =
    await chromium.launch({executablePath: process.env.CHROMIUM, args: ['--disable-gpu'], timeout: TIMEOUT_MS});
  const context = await browser.newContext({reducedMotion: 'reduce', ignoreHTTPSErrors: true});
  context.setDefaultTimeout(TIMEOUT_MS);
  if (process.env.LOCAL_PAGE)
    await context.route(/\/_\/\w+\.(js|css)$/,
      route => route.fulfill({path: `${__dirname}/../../tools/console/web/${route.request().url().split('/').pop()}`}));
  page = await context.newPage();
  const faults = [], hosts = [at, process.env.ISSUER];
  page.on('pageerror', error => faults.push(error.stack));
  page.on('console', message => /Content Security Policy|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on('request', request => hosts.includes(new URL(request.url()).origin) || faults.push(request.url()));
  try {
    await page.goto(`${at}/_/`);
    await body(page);
    if (faults.length) throw new Error('the page has faults');
  } catch (error) {
    console.error(error, faults, '\nThe page shows:\n', await page.locator('body').innerText());
    process.exitCode = 1;
  }
  await browser.close();
}

function createUser(name, password) {
  fs.writeFileSync(`${process.env.FOLDER}/password`, password);
  vortex('user', 'create', name, '--home', `/home/${name}`, '--password-file', `${process.env.FOLDER}/password`);
}

async function signIn(page, key) {
  await page.getByLabel('User or access key').fill(key);
  await page.keyboard.press('Enter');
}

const runSteps = (steps, at) => withConsole(async () => {
  for (const [name, step] of Object.entries(steps)) {
    const began = Date.now();
    process.stdout.write(name);
    await step(page);
    console.log(` (${Date.now() - began} ms)`);
  }
}, at);

module.exports = {button, confirm, createUser, inDialog, names, nodes, open, origin, rootKey, run, runSteps, shows,
  signIn, until, vortex, withConsole};
