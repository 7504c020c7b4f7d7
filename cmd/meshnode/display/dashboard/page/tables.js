const usualRoutes = 8;

// drawTable lists the rows with a problem first. A column whose name begins with + is left out on a narrow screen.
function drawTable(head, rows, view) {
  if (rows.length === 0) return false;
  const wide = (i) => ({ class: head[i][0] === '+' ? 'wide' : undefined });
  const order = (row) => (row.keepsPlace ? 0 : Math.min(rank(row.severity), 2));
  const sorted = rows.toSorted((a, b) => order(a) - order(b));
  const shown = view.all ? sorted : sorted.slice(0, usualRows);
  const drawRow = ({ severity, cells: [name, ...cells], note }) => [
    el('tr', {}, el('th', { scope: 'row' }, mark(severity), name), cells.map((cell, i) => el('td', wide(i + 1), cell))),
    note && el('tr', {}, el('td', { colspan: head.length, class: 'reason' }, note))];
  return el('div', { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': head[0] }, el('table', {},
    el('thead', {}, el('tr', {}, head.map((name, i) => el('th', { scope: 'col', ...wide(i) }, name.replace('+', ''))))),
    el('tbody', {}, shown.map(drawRow))),
  shown.length < rows.length && el('p', {}, restLink(view, 'rows', `and ${rows.length - shown.length} more`)));
}

// As top.FormatWorkers.
function describeWorkers(a) {
  if (a.stopped) return 'stopped';
  if (a.run_failed) return 'failed';
  if (a.ready === 0 && a.waits) return 'waits';
  return a.ready === 0 && a.ended > 0 ? 'has run' : `${a.ready}/${a.workers}`;
}

function appRow(a, status, view) {
  const r = a.requests?.total > 0 && a.requests;
  const workers = describeWorkers(a);
  return { severity: a.stopped ? 'note' : worst(ownFindings(a.app, status)),
    cells: [el('a', { href: appLink(view, a.app) }, a.app), r ? latency(r.p50_seconds) : '-', r ? latency(r.p99_seconds) : '-',
      r ? String(r.failed) : '-', r ? rate(r.per_second) : '-', workers, a.memory_bytes ? bytes(a.memory_bytes) : '-', String(a.release)] };
}

// A server that does not answer has no known role, even before it counts as failed.
function describeServer(m) {
  if (m.status !== 'alive') return m.stopped ? 'stopped' : m.status;
  if (!answers(m)) return 'no answer';
  return m.temporary && (!m.role || m.role === 'non-voter') ? 'temporary' : m.role || '-';
}

function serverRow(m, status) {
  const severity = worst(status.warnings.filter((f) => f.subject === m.node));
  const isUnknown = severity === 'good' && !answers(m);
  return { severity: isExpected(m) ? (isUnknown ? 'warning' : severity) : 'note',
    cells: [m.node, describeServer(m), answers(m) ? percent(m.load) : '-', m.free ? bytes(m.free.memory_bytes) : '-',
      m.free ? bytes(m.free.disk_bytes) : '-', answers(m) ? String(m.connections) : '-', shortVersion(m.version)] };
}

function workerRow(w) {
  return { severity: { ready: 'good', failed: 'critical', backoff: 'warning' }[w.status] ?? (w.problem ? 'warning' : 'note'),
    cells: [`${w.worker} on ${w.node}`, w.problem || w.status,
      ...(w.memory_bytes ? [percent(w.cpu_percent / 100), bytes(w.memory_bytes)] : ['-', '-']), String(w.connections),
      String(w.restarts), String(w.release)] };
}

function routeRow(r, view) {
  const failure = r.failures[0] && failureLink(view, r.app, r.route, r.failures[0]);
  return { severity: r.failed > r.requests / 20 ? 'warning' : 'good',
    cells: [failure ? el('a', { href: failure }, r.route) : r.route, String(r.requests), String(r.failed), latency(r.p50_seconds),
      latency(r.p99_seconds), latency(r.seconds), String(r.abandoned)] };
}

// A run opens the panel of a failed request, which shows a worker's output between two times.
function runRow(r, view) {
  const seconds = (Date.parse(r.end) - Date.parse(r.start)) / 1000;
  const href = failureLink(view, view.app, '', { time: r.end, seconds, node: r.node, worker: r.worker, cause: r.reason });
  const start = clock(r.start, true);
  return { severity: { succeeded: 'good', failed: 'critical', skipped: 'warning' }[r.outcome] ?? 'note', keepsPlace: true,
    cells: r.outcome === 'skipped' ? [start, r.outcome, '-', r.node] : [el('a', { href }, start), r.outcome, latency(seconds), r.node] };
}

function drawJob(job, view) {
  const orNone = (time) => (time ? new Date(time).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short', hourCycle: 'h23' }) : 'none');
  return el('div', {}, figures([['Last success', orNone(job.last_success)], ['Next run', orNone(job.next)]]),
    drawTable(['Runs', 'Outcome', 'Took', 'Server'], job.runs.map((r) => runRow(r, view)), view));
}

function releaseRow(r) {
  return { severity: r.state === 'serving' ? 'good' : 'note',
    cells: [String(r.release), r.refusal?.job ? 'failed' : r.state, r.since ? clock(r.since) : '-'],
    note: r.refusal && `${r.refusal.node ? `On ${r.refusal.node}: ` : ''}${r.refusal.reason}` };
}

function drawReplication(r, view) {
  const title = `${r.app ?? 'PostgreSQL'} ${r.verdict}`;
  return drawTable([title, 'Role', 'Lag', '+Problem'], r.members.map((m) => ({ severity: m.problem ? 'warning' : 'good',
    cells: [m.node, m.role, m.role === 'standby' ? bytes(m.lag_bytes) : '-', m.problem ?? '-'] })), view);
}

// drawRoutes cuts the list in the server's ranking, which keeps a route that is slow but rare.
function drawRoutes(routes, view) {
  if (routes.length === 0) return false;
  const isWhole = view.all === 'routes';
  const shown = isWhole ? routes : routes.slice(0, usualRoutes);
  const rows = shown.toSorted((a, b) => b.failed - a.failed || b.seconds - a.seconds).map((r) => routeRow(r, view));
  const table = drawTable([`Routes of ${routes[0].app}, 30 min`, '+Requests', 'Failed', 'p50', '+p99', '+Total time', '+Gave up'], rows, view);
  if (isWhole) table.append(el('p', {}, fewerLink(view)));
  const rest = routes.slice(shown.length);
  const failing = rest.filter((r) => r.failed > 0).length;
  const more = `and ${rest.length} more${failing > 0 ? `, ${failing} with failures` : ''}`;
  if (rest.length > 0) table.append(el('p', {}, restLink(view, 'routes', more)));
  return table;
}

function explainMissingRoutes(app) {
  return el('p', { class: 'dim' }, `${app} has no hosts, so its requests are not read and it has no routes. To change that, see: `,
    `meshnode routes ${shellQuote(app)}`);
}

function drawAppTables({ status, workers = [], routes = [], releases = [], job, without_routes: isUnread }, view) {
  const replication = findReplication(view.app, status);
  return [job && drawJob(job, view), drawRoutes(routes, view) || (isUnread && explainMissingRoutes(view.app)),
    replication && drawReplication(replication, view),
    drawTable(['Workers', 'Status', 'CPU', 'Memory', '+Connections', '+Restarts', '+Release'], workers.map(workerRow), view),
    drawTable(['Releases', 'State', 'Since'], releases.toSorted((a, b) => b.release - a.release).map(releaseRow), view)];
}

function drawClusterTables({ status, routes = [], capacity }, view) {
  const apps = status.apps.map((a) => appRow(a, status, view));
  const servers = status.members.map((m) => serverRow(m, status));
  return [drawTable(['Apps', 'p50', 'p99', 'Failed', '+Requests/s', 'Workers', '+Memory', '+Release'], apps, view),
    drawRoutes(routes, view), listReplications(status).map((r) => drawReplication(r, view)),
    drawTable(['Servers', 'Role', 'CPU', 'Free memory', '+Free disk', '+Connections', '+Version'], servers, view),
    (status.projects ?? []).map((risk) => el('p', { class: 'dim' }, risk.verdict)),
    capacity && el('p', { class: 'dim' }, `Capacity: ${capacity}`)];
}
