// Takes the pictures of the console in docs/pictures.
const {execFileSync} = require('node:child_process');
const {randomBytes} = require('node:crypto');
const {button, confirm, createUser, origin, rootKey, run, shows, signIn, until, vortex, withConsole} =
  require('./support.js');

const FILES = {'albums/summer.tar': 21e6, 'drafts/engine.tex': 86e3, 'recordings/tide.wav': 34e6, 'budget.csv': 18e3,
  'interview.mp3': 9e6, 'moon-landing.mp4': 46e6, 'notes.md': 8700, 'orbits.json': 412e3, 'thesis.pdf': 27e5};

// The height of the moon differs between the versions.
const drawing = y => `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 380 230">
  <linearGradient id="sky" x2="0" y2="1">
    <stop stop-color="#0b1238"/><stop offset="1" stop-color="#7a4f9a"/></linearGradient>
  <path d="M0 0h380v160H0z" fill="url(#sky)"/>
  ${Array.from({length: 160 - y}, (_, i) =>
    `<circle cx="${i * i * 37 % 379}" cy="${i * 53 % 127}" r=".6" fill="#fff"/>`)}
  <circle cx="250" cy="${y}" r="28" fill="#fbf1d3"/><path d="M0 125l50-28 44 34 28-15 56 40h202v74H0z" fill="#0b1230"/>
  ${Array.from({length: 12}, (_, i) =>
    `<path d="M${236 - 2 * i + i % 3 * 3} ${160 + 6 * i}h${22 + 4 * i}" stroke="#d9cba6"/>`)}</svg>`;

withConsole(async page => {
  const save = async name => execFileSync('pngquant',
    ['--force', '--output', `${__dirname}/../../docs/pictures/console-${name}.png`, '-'],
      {input: await page.screenshot()});
  await page.setViewportSize({width: 1360, height: 780});
  createUser('ada', 'correct horse');
  vortex('mkdir', ...['albums', 'drafts', 'recordings'].map(name => `/home/ada/${name}`));
  for (const [name, bytes] of Object.entries(FILES)) run(['store', '-', `/home/ada/${name}`], randomBytes(bytes));
  await page.goto(`${origin}/_/#/buckets/home`);
  await signIn(page, rootKey);
  await page.getByLabel('Versioning').getByRole('button').click();
  await page.getByRole('checkbox').check();
  await confirm('Save');
  await button('Sign out').click();
  await page.getByLabel('Password or secret key').fill('correct horse');
  await signIn(page, 'ada');
  await button('notes.md').waitFor();
  for (const y of [140, 120, 100, 80])
    await page.evaluate(body => import(`${location.origin}/_/s3.js`)
      .then(({s3}) => s3('PUT', '/home/ada/moonrise.svg', {}, {body})), drawing(y));
  await page.reload();
  for (const name of ['drafts', 'budget.csv']) await page.getByLabel(`Select ${name}`).click();
  await button('moonrise.svg').click();
  await shows('current');
  await page.waitForLoadState('networkidle');
  await save('files');

  await button('Sign out').click();
  await page.mouse.move(0, 0);
  await page.emulateMedia({colorScheme: 'dark'});
  await signIn(page, rootKey);
  run(['store', '-', '/archive.tar'], randomBytes(1e8));
  vortex('rebalance', 'rate', '1MiB');
  vortex('dev', 'kill', '4');
  await shows('is replacing the missing copies');
  await page.locator('.centre').getByText(/iB\/s.*left/).waitFor();
  await until('chunks travel', () => page.locator('.flow:not(.store)').count());
  await save('healing');
});
