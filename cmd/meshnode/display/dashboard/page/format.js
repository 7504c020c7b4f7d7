// All text becomes text nodes, so nothing that an app has printed is markup.
function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) if (value !== undefined) node.setAttribute(name, value);
  node.append(...children.flat(Infinity).filter((child) => child || child === 0));
  return node;
}
const el = (name, attributes, ...children) => fill(document.createElement(name), attributes, children);
const svg = (name, attributes, ...children) => fill(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, children);

// As api.FormatLatency.
function latency(seconds) {
  const [value, unit] = seconds >= 0.995 ? [seconds, ' s'] : [seconds * 1000, ' ms'];
  return (value < 9.95 ? value.toFixed(1) : value >= 100 ? Math.round(value / 10) * 10 : Math.round(value)) + unit;
}
const rate = (n) => (n < 9.95 ? n.toFixed(1) : String(Math.round(n)));
const percent = (share) => `${Math.round(share * 100)} %`;
const bytes = (n) => (n >= 2 ** 30 ? `${(n / 2 ** 30).toFixed(1)} GiB` : `${Math.round(n / 2 ** 20)} MiB`);
const plural = (n, noun) => `${n.toLocaleString('en')} ${noun}${n === 1 ? '' : 's'}`;

function clock(time, seconds) {
  const at = new Date(time);
  const day = Date.now() - at > 864e5 ? `${at.toLocaleDateString('en', { month: 'short', day: 'numeric' })} ` : '';
  return day + at.toTimeString().slice(0, seconds ? 8 : 5);
}

// A colour always comes with a shape.
const shapes = { critical: '▲', warning: '◆', note: '○', good: '●' };
const mark = (severity) => el('span', { class: `mark ${severity}`, role: 'img', 'aria-label': severity }, shapes[severity]);
const rank = (severity) => Object.keys(shapes).indexOf(severity);
const severityOf = (event) => event.severity || (event.kind === 'resolved' ? 'good' : 'note');

// As api.ShortVersion.
const shortVersion = (version) => version
  .replace(/^v0\.0\.0-\d{14}-b16fbeccb6f6/, '0.1.0')
  .replace(/^v.*[-.]\d{14}-([0-9a-f]{8})[0-9a-f]{4}/, '$1')
  .replace(/\+\d{14}\.([0-9a-f]{8})[0-9a-f]{4}/, '+$1');
const uncoloured = (text) => text.replace(/\x1b\[[0-9;]*m/g, '');

// shellQuote makes a name one word of a command, for sh, bash, zsh and fish.
const shellQuote = (word) => (/^[\w./-]+$/.test(word) ? word : `'${word.replace(/['\\]/g, (char) => `'\\${char}'`)}'`);
