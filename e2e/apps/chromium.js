'use strict';
// Drives Chromium for package e2e/support/browser: each line of the input is [action, argument]. It exits with 1 if the page has thrown an error.
const { createInterface } = require('node:readline');
const puppeteer = require('puppeteer-core');

async function main() {
  const browser = await puppeteer.launch({ executablePath: '/usr/bin/chromium', pipe: true, userDataDir: process.argv[2], timeout: 120_000,
    defaultViewport: { width: 1280, height: 900 }, args: ['--no-sandbox', '--disable-background-networking', '--no-proxy-server'] });
  const page = await browser.newPage();
  page.on('pageerror', (error) => {
    console.error(error);
    process.exitCode = 1;
  });
  const actions = {
    open: (url) => page.goto(url),
    evaluate: (expression) => page.evaluate(expression),
    press: (key) => page.keyboard.press(key),
  };
  for await (const line of createInterface({ input: process.stdin })) {
    const [action, argument] = JSON.parse(line);
    const answer = await actions[action](argument).then((value) => ({ value: String(value) }), (error) => ({ error: error.message }));
    console.log(JSON.stringify(answer));
  }
  await browser.close();
}

main();
