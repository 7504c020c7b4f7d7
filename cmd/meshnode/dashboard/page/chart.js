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

// groupEvents joins the events whose marks would overlap. place returns a time's position in percent of the width.
function groupEvents(events, place) {
  const room = (100 * 48) / (document.getElementById('charts').clientWidth || 800);
  const groups = [];
  for (const e of events.toSorted((a, b) => Date.parse(b.time) - Date.parse(a.time))) {
    const x = Math.min(place(Date.parse(e.time)), 100 - room / 2);
    if (groups.at(-1)?.x - x < room) groups.at(-1).events.push(e);
    else groups.push({ x, events: [e] });
  }
  return groups;
}

// drawMark shows a group's newest release, and its worst problem. The tooltip has all events.
function drawMark({ x, events }) {
  const release = events.find((e) => e.code === 'released');
  const [severity] = events.filter((e) => e.code !== 'released').map(severityOf).toSorted((a, b) => rank(a) - rank(b));
  const showsShape = !release || severity === 'critical' || severity === 'warning';
  return svg('text', { x: `${x}%`, y: 14, 'text-anchor': 'middle' },
    svg('title', {}, events.map((e) => `${clock(e.time, true)} ${e.text}`).join('\n')),
    release && svg('tspan', { class: 'released' }, `↑${release.release}`), showsShape && svg('tspan', { class: severity }, shapes[severity]));
}

// timeAxis has the events below the time at which they have happened.
function timeAxis(points, span, events) {
  const { step, slots } = spans[span];
  const end = (points.length ? Date.parse(points.at(-1).time) : Date.now()) + step;
  const place = (time) => Math.min(100 - (100 * (end - time)) / (step * slots), 99.3);
  const shown = events.filter((e) => place(Date.parse(e.time)) > 0 && e.kind !== 'job' && (e.kind !== 'deploy' || e.code || e.severity));
  const marks = groupEvents(shown, place).map(drawMark);
  const every = { '5m': 60e3, '1h': 900e3, '24h': 216e5, '7d': 1728e5 }[span];
  const labels = [];
  for (let time = Math.floor(end / every) * every; place(time) > 5; time -= every) {
    if (place(time) < 95) labels.push(svg('text', { x: `${place(time)}%`, y: 32, 'text-anchor': 'middle', class: 'dim' }, clock(time)));
  }
  return svg('svg', { height: 36, 'aria-hidden': 'true' }, marks, labels);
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
