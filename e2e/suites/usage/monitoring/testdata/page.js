// Opens the dashboard in Chromium, and exits with 1 if anything is wrong: node page.js <url> <folder for screenshots>
const assert = require('assert');
const { source: axe } = require('axe-core');
const { gzipSync } = require('zlib');

const [url, shots] = process.argv.slice(2);

(async () => {
  const browser = await require('puppeteer-core').launch({ executablePath: '/usr/bin/chromium', pipe: true,
    args: ['--no-sandbox', '--disable-background-networking', '--no-proxy-server'] });
  const page = await browser.newPage();
  const problems = [];
  let data;
  page.on('request', (r) => r.url().startsWith(new URL(url).origin) || r.url().startsWith('data:') || problems.push(r.url()));
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('console', (message) => message.type() === 'error' && problems.push(message.text()));
  page.on('response', async (r) => { if (r.url().includes('/data?')) data = await r.json(); });
  const text = () => page.evaluate(() => document.body.innerText);
  const awaitText = (want) => page.waitForFunction((w) => document.body.innerText.includes(w), { timeout: 60000 }, want);

  async function check(name) {
    for (const [look, width, scheme] of [['light', 1280, 'light'], ['dark', 1280, 'dark'], ['phone', 390, 'dark']]) {
      await page.setViewport({ width, height: 900 });
      await page.emulateMediaFeatures([{ name: 'prefers-color-scheme', value: scheme }]);
      await page.screenshot({ path: `${shots}/${name}-${look}.png`, fullPage: true });
      await page.evaluate(axe);
      const { violations } = await page.evaluate('axe.run()');
      assert.deepEqual(violations.map((v) => `${name} ${look}: ${v.id} ${v.nodes[0].html}`), []);
      const wider = await page.evaluate(() => [document.documentElement, ...document.querySelectorAll('.scroll')]
        .some((node) => node.scrollWidth > node.clientWidth));
      assert(!wider, `${name} ${look} scrolls sideways`);
    }
  }

  const size = gzipSync(await (await page.goto(url)).buffer()).length;
  assert(size < 50000, `${size} bytes`);
  await awaitText('shop is slow');
  await awaitText('<img src=x');
  await check('cluster');
  for (let tries = 0; ; tries++) { // an answer may be on its way to the screen
    const { requests: r, ready, workers } = data.status.apps.find((a) => a.app === 'shop');
    const cells = await page.evaluate(() => [...document.querySelector('tbody a[href*=shop]').closest('tr').cells].map((c) => c.textContent));
    const near = (cell, seconds) => Math.abs(parseFloat(cell) / (cell.endsWith('ms') ? 1000 : 1) / seconds - 1) < 0.06;
    if (near(cells[1], r.p50_seconds) && near(cells[2], r.p99_seconds) && cells[3] === String(r.failed) &&
      Math.abs(cells[4] - r.per_second) <= 0.5 && cells[5] === `${ready}/${workers}`) break;
    assert(tries < 3, `${cells} is not ${JSON.stringify(r)}`);
  }
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  for (let presses = 0; (await focused()) !== 'shop'; presses++) {
    assert(presses < 30, 'Tab does not reach the app');
    await page.keyboard.press('Tab');
  }
  await page.waitForResponse((r) => r.url().includes('/data?'));
  await page.waitForResponse((r) => r.url().includes('/data?'));
  assert.equal(await focused(), 'shop', 'new figures have taken the focus');
  await page.keyboard.press('Enter');
  await awaitText('<script>alert(1)</script>');
  await page.evaluate(() => { location.hash = 'app=shop&span=5m'; });
  await page.waitForSelector('a[aria-current][href$="5m"]');
  await check('app');
  assert((await text()).includes('Workers'));
  assert.equal(await page.evaluate(() => document.querySelectorAll('main img, main script').length), 0);
  assert.deepEqual(problems, []);
  console.log(`the page has ${size} bytes compressed`);
  await browser.close();
})().catch((error) => {
  console.error(error);
  process.exit(1);
});
