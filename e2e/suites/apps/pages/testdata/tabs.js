// Opens three tabs of a site in Chromium: node tabs.js <server>. For each further server on standard input, the next tab presses its
// button through that server, and the result is printed as one line.
const net = require('net');

let server = process.argv[2];
const sockets = new Set();
const proxy = net.createServer((client) => {
  const upstream = net.connect(80, server);
  sockets.add(client);
  for (const socket of [client, upstream]) socket.on('error', () => {}).on('close', () => { client.destroy(); upstream.destroy(); });
  client.pipe(upstream).pipe(client);
});

async function press(tab) {
  let loaded = 0;
  tab.on('response', (r) => { if (r.status() === 200 && r.request().resourceType() === 'script') loaded++; });
  await tab.click('button');
  const title = await (await tab.waitForFunction(() => /^(lazy|failed)/.test(document.title) && document.title)).jsonValue();
  return title.startsWith('lazy') && loaded === 0 ? 'the chunk was loaded before' : title;
}

(async () => {
  await new Promise((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  const browser = await require('puppeteer-core').launch({ executablePath: '/usr/bin/chromium', pipe: true,
    args: ['--no-sandbox', '--disable-background-networking', '--no-proxy-server'] });
  const tabs = [];
  while (tabs.length < 3) {
    const tab = await (await browser.createBrowserContext()).newPage();
    await tab.setCacheEnabled(false);
    await tab.goto(`http://127.0.0.1:${proxy.address().port}/`, { waitUntil: 'networkidle0' });
    tabs.push(tab);
  }
  console.log('open');
  for await (server of require('readline').createInterface({ input: process.stdin })) {
    for (const socket of sockets) socket.destroy();
    console.log(await press(tabs.shift()).catch((error) => `error: ${error.message.split('\n')[0]}`));
  }
  await browser.close();
  process.exit();
})();
