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

async function until(what, holds) {
  for (const began = Date.now(); !await holds(); await new Promise(resolve => setTimeout(resolve, 100)))
    if (Date.now() - began > TIMEOUT_MS) throw new Error(`waited in vain: ${what}`);
}

// Calls `body` with a page that shows the console. Fails if a script of the page fails, violates its policy, or asks
// another host.
async function withConsole(body) {
  const browser =
    await chromium.launch({executablePath: process.env.CHROMIUM, args: ['--disable-gpu'], timeout: TIMEOUT_MS});
  const context = await browser.newContext({reducedMotion: 'reduce'});
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage(), faults = [];
  page.on('pageerror', error => faults.push(error.stack));
  page.on('console', message => /Content Security Policy|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on('request', request => request.url().startsWith(origin) || faults.push(request.url()));
  try {
    await page.goto(`${origin}/_/`);
    await body(page);
    if (faults.length) throw new Error('the page has faults');
  } catch (error) {
    console.error(error, faults, '\nThe page shows:\n', await page.locator('body').innerText());
    process.exitCode = 1;
  }
  await browser.close();
}

async function signIn(page, key) {
  await page.getByLabel('User or access key').fill(key);
  await page.keyboard.press('Enter');
}

module.exports = {nodes, origin, rootKey, run, signIn, until, vortex, withConsole};
