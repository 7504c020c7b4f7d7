const spans = { '5m': { step: 5e3, slots: 60 }, '1h': { step: 60e3, slots: 60 }, '24h': { step: 900e3, slots: 96 },
  '7d': { step: 3600e3, slots: 168 } };

// plot draws series as areas of steps, each over the one before. The newest step is at the right edge.
function plot(points, span, series, height, label) {
  const { slots } = spans[span];
  const top = Math.max(...points.map((p) => p[series[0]]), 1e-9);
  const area = (name) => {
    const steps = points.map((p) => `V${(100 - (100 * Math.min(p[name], top)) / top).toFixed(1)}h1`);
    return svg('path', { class: name, d: `M${slots - points.length},100${steps.join('')}V100z` });
  };
  return svg('svg', { class: 'plot', viewBox: `0 0 ${slots} 100`, preserveAspectRatio: 'none', height, role: 'img', 'aria-label': label },
    series.map(area));
}

const markAt = (x, y, event, attributes, text) => svg('text', { x: `${x}%`, y, 'text-anchor': 'middle', ...attributes },
  svg('title', {}, `${clock(event.time, true)} ${event.text}`), text);

// drawReleases leaves out a number that would run into the arrow before it. place returns a time's position in percent of the width.
function drawReleases(releases, place) {
  const room = (100 * 36) / (document.getElementById('charts').clientWidth || 800);
  const xs = releases.map((e) => place(Date.parse(e.time)));
  return releases.map((e, i) => [markAt(xs[i], 12, e, { class: 'released' }, '↑'),
    xs[i] - (xs[i - 1] ?? -room) >= room && markAt(xs[i], 12, e, { class: 'released', 'text-anchor': 'end', dx: -5 }, String(e.release))]);
}

// drawProblems draws the worst last, so that it lies on top where marks overlap.
function drawProblems(events, place) {
  return events.toSorted((a, b) => rank(severityOf(b)) - rank(severityOf(a)))
    .map((e) => markAt(place(Date.parse(e.time)), 26, e, { class: `shape ${severityOf(e)}` }, shapes[severityOf(e)]));
}

// timeAxis has each event below the time at which it has happened.
function timeAxis(points, span, events) {
  const { step, slots } = spans[span];
  const end = (points.length ? Date.parse(points.at(-1).time) : Date.now()) + step;
  const place = (time) => Math.min(100 - (100 * (end - time)) / (step * slots), 100);
  const shown = events.filter((e) => place(Date.parse(e.time)) > 0 && e.kind !== 'job' && (e.kind !== 'deploy' || e.code || e.severity));
  const { releases = [], others = [] } = Object.groupBy(shown, (e) => (e.code === 'released' ? 'releases' : 'others'));
  const every = { '5m': 60e3, '1h': 900e3, '24h': 216e5, '7d': 1728e5 }[span];
  const labels = [];
  for (let time = Math.floor(end / every) * every; place(time) > 5; time -= every) {
    if (place(time) < 95) labels.push(svg('text', { x: `${place(time)}%`, y: 42, 'text-anchor': 'middle', class: 'dim' }, clock(time)));
  }
  return svg('svg', { class: 'axis', height: 46, 'aria-hidden': 'true' }, drawReleases(releases, place), drawProblems(others, place), labels);
}

function drawCharts({ history, events }, view) {
  const points = history || [];
  const peak = (name) => Math.max(...points.map((p) => p[name]), 0);
  const choose = (span) => el('a', { href: link({ ...view, span }), 'aria-current': span === view.span ? 'true' : undefined }, span);
  const small = (title, series) => el('div', {}, el('div', { class: 'legend' }, title), plot(points, view.span, series, 48, title));
  const title = `Requests a second, up to ${rate(peak('requests'))}`;
  return [
    el('div', { class: 'legend' }, el('span', {}, title), el('span', { class: 'key slow' }, 'slow'),
      el('span', { class: 'key failed' }, 'failed'), el('span', { class: 'released' }, '↑ release'),
      el('nav', { 'aria-label': 'Time span' }, Object.keys(spans).map(choose))),
    plot(points, view.span, ['requests', 'slow', 'failed'], 90, title),
    timeAxis(points, view.span, events || []),
    view.app && el('div', { class: 'small' }, small(`p50 and p99, up to ${latency(peak('p99_seconds'))}`, ['p99_seconds', 'p50_seconds']),
      small(`Memory, up to ${bytes(peak('memory_bytes'))}`, ['memory_bytes'])),
  ];
}
