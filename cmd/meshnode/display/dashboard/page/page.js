const refresh = 3000;
const usualRows = 200;
let usualSpan = '1h';

// The view is in the address, so that the browser's Back works.
function readView() {
  const hash = new URLSearchParams(location.hash.slice(1));
  return { app: hash.get('app') || '', span: Object.hasOwn(spans, hash.get('span')) ? hash.get('span') : usualSpan,
    all: hash.get('all') || '', route: hash.get('route') || '', failure: hash.get('failure') || '' };
}
const link = (view) => `#${new URLSearchParams(Object.entries(view).filter(([, value]) => value))}`;
const withoutPanel = (view) => ({ ...view, route: '', failure: '' });
const appLink = (view, app) => link({ app, span: view.span });
const restLink = (view, list, text) => el('a', { href: link({ ...view, all: list }) }, text);
const fewerLink = (view) => restLink(view, '', 'Show fewer');

// show replaces a part of the page only if it differs, and keeps the keyboard's place. Only lists of the past wait while they hold a
// selection: a forgotten one must not hide an outage.
function show(id, ...children) {
  const part = document.getElementById(id);
  const next = el('div', {}, children);
  const selection = getSelection();
  const held = ['events', 'logs'].includes(id) && !selection.isCollapsed && part.contains(selection.anchorNode);
  if (held || next.innerHTML === part.innerHTML) return;
  const focusable = () => [...part.querySelectorAll('a, [tabindex]')];
  const focused = focusable().indexOf(document.activeElement);
  const href = document.activeElement.getAttribute('href');
  part.replaceChildren(...next.childNodes);
  if (focused < 0) return;
  (focusable().find((node) => href && node.getAttribute('href') === href) || focusable()[focused])?.focus({ preventScroll: true });
}

const worst = (findings) => findings.find((f) => f.severity !== 'note')?.severity ?? (findings.some((f) => !f.severity) ? 'warning' : 'good');
const listReplications = (status) => [status.replication, ...status.redis_replication ?? []].filter(Boolean);

// findReplication returns that of a Redis by its name, and PostgreSQL's for any other replicated database.
function findReplication(name, status) {
  const isReplicated = status.apps.some((a) => a.app === name && a.replicated);
  return isReplicated && (status.redis_replication?.find((r) => r.app === name) ?? status.replication);
}

// The finding about PostgreSQL's replicas names no app, because it concerns each of its databases.
function ownFindings(name, status) {
  const isInPostgres = findReplication(name, status) === status.replication;
  return status.warnings.filter((f) => f.app === name || (isInPostgres && !f.app && f.code === 'database_unprotected'));
}

// findingsOf adds what concerns every app, such as a lost server. The status has the most urgent first.
function findingsOf(name, status) {
  const own = ownFindings(name, status);
  return status.warnings.filter((f) => own.includes(f) || (!f.app && f.severity === 'critical'));
}

const answers = (m) => m.uptime_seconds > 0;
const isExpected = (m) => m.status !== 'left' && !m.stopped && !(m.temporary && m.status === 'failed');
const listSilent = (status) => status.members.filter((m) => isExpected(m) && !answers(m)).map((m) => m.node);

// findUnknown stands in for the finding that a silent server gets only after some seconds: unknown is not well.
function findUnknown(status) {
  const silent = listSilent(status);
  const title = `No answer from ${silent.length > 3 ? plural(silent.length, 'server') : silent.join(', ')}`;
  return silent.length > 0 && { severity: 'warning', title, what: title };
}

const about = (f) => [f.since && `since ${clock(f.since)}`, f.requests && plural(f.requests, 'request')].filter(Boolean).join(', ');
const figures = (pairs) => el('dl', {}, pairs.map(([name, value]) => el('div', {}, el('dt', {}, name), el('dd', {}, value))));

function trafficFigures(r) {
  return r?.total > 0 && figures([['Requests/s', rate(r.per_second)], ['p50', latency(r.p50_seconds)], ['p99', latency(r.p99_seconds)],
    ['Mean in the queue', latency(r.queue_seconds)], ['in the worker', latency(r.worker_seconds)],
    ['at the client', latency(r.client_seconds)]]);
}

// describeApp is for an app without a finding, which a few failed requests do not get.
function describeApp(app) {
  if (app.stopped) return ['note', 'is stopped'];
  if (app.requests?.failed > 0) return ['note', `has failed ${plural(app.requests.failed, 'request')} in 30 s`];
  if (app.waits && app.ready === 0) return ['note', 'waits for its next run'];
  return ['good', 'is well'];
}

function drawHeadline({ status, routes = [] }, view, first) {
  const app = status.apps.find((a) => a.app === (view.app || first?.app));
  if (view.app && !app) return [el('h1', {}, `There is no app ${view.app}`)];
  const causes = Object.entries(app?.requests?.causes ?? {}).map(([cause, n]) => `${cause} ${n}`).join(', ');
  const own = view.app && causes && el('p', { class: 'dim' }, `Error responses of meshnode's own since its start: ${causes}`);
  if (first) {
    const route = routes.find((r) => r.app === first.app && r.route === first.routes?.[0] && r.failures.length > 0);
    return [el('h1', {}, mark(first.severity ?? 'warning'), first.title),
      first.title !== first.what && el('p', { class: 'finding' }, first.what),
      el('p', { class: 'dim' }, [about(first), first.remedy].filter(Boolean).join('; ')),
      first.code !== 'route_failing' && trafficFigures(app?.requests), own,
      route && el('p', {}, el('a', { href: failureLink(view, route.app, route.route, route.failures[0]) }, 'See what the worker has printed')),
      app && !view.app && el('a', { href: appLink(view, app.app) }, `Look at ${app.app}`)];
  }
  if (app) {
    const [severity, state] = describeApp(app);
    const workers = app.ready === 0 && app.ended > 0 ? '' : `; ${app.ready} of ${plural(app.workers, 'worker')} ready`;
    return [el('h1', {}, mark(severity), `${app.app} ${state}`), el('p', {}, `Release ${app.release}${workers}.`),
      trafficFigures(app.requests), own];
  }
  const sum = (name) => status.apps.reduce((n, a) => n + (a.requests?.[name] ?? 0), 0);
  const servers = status.members.filter((m) => m.status === 'alive').length;
  return [el('h1', {}, mark('good'), 'All is well'),
    el('p', {}, `${plural(status.apps.length, 'app')} on ${plural(servers, 'server')}.`),
    figures([['Requests/s', rate(sum('per_second'))], ['Failed in 30 s', String(sum('failed'))]])];
}

function drawFindings(findings, view) {
  const shown = view.all ? findings : findings.slice(0, usualRows);
  const drawFinding = (f) => el('li', {}, mark(f.severity ?? 'warning'),
    el('div', {}, el('p', { class: 'finding' }, f.what),
      el('p', { class: 'dim' }, [f.severity !== 'note' && about(f), f.remedy].filter(Boolean).join('; ')),
      f.app && !view.app && el('a', { href: appLink(view, f.app) }, `Look at ${f.app}`)));
  return findings.length > 0 && [el('ul', { class: findings.length > 3 ? 'many' : undefined }, shown.map(drawFinding)),
    shown.length < findings.length && el('p', {}, restLink(view, 'rows', `and ${findings.length - shown.length} more`))];
}

let shownFailure = '';
let opener; // the address of the link that has opened the panel

// moveFocus takes the keyboard into a panel that has opened, and back to its link when it has closed.
function moveFocus(view) {
  if (view.failure === shownFailure) return;
  if (view.failure) {
    if (!shownFailure) opener = new URLSearchParams(link(view).slice(1));
    document.getElementById('failure').focus();
  } else {
    // A route's link may hold a newer failure by now.
    const links = [...document.querySelectorAll('main a[href*="failure="]')];
    const find = (name) => opener.has(name) && links.findLast((a) => new URLSearchParams(a.hash.slice(1)).get(name) === opener.get(name));
    (find('failure') || find('route') || document.getElementById('headline')).focus();
  }
  shownFailure = view.failure;
}

function draw(data, view) {
  const { status } = data;
  const findings = view.app ? findingsOf(view.app, status) : status.warnings;
  const first = findings.find((f) => f.severity !== 'note') || findUnknown(status);
  const name = data.name || 'meshnode';
  document.title = `${first ? `${shapes[first.severity ?? 'warning']} ${first.title}` : view.app || 'All is well'} · ${name}`;
  show('header', el('b', {}, view.app ? [el('a', { href: appLink(view, '') }, name), ` / ${view.app}`] : name),
    el('span', { class: 'dim' }, `from ${status.node} at ${clock(Date.now(), true)}`));
  show('headline', drawHeadline(data, view, first));
  show('findings', drawFindings(findings.filter((f) => f !== first), view));
  show('failure', view.failure && drawFailure(data, view));
  show('charts', (!data.job || data.routes) && drawCharts(data, view));
  show('tables', view.app ? drawAppTables(data, view) : drawClusterTables(data, view));
  show('events', drawEvents(data, view));
  show('logs', drawLogs(data, view));
  moveFocus(view);
}

function showProblem(text) {
  const problem = document.getElementById('problem');
  if (problem.textContent !== text) problem.textContent = text;
  problem.hidden = !text;
}

function describeGaps({ status, missing }) {
  const silent = listSilent(status);
  const gap = silent.length > 0 && `The figures lack ${silent.length > 5 ? plural(silent.length, 'server') : silent.join(', ')}: no answer.`;
  return [gap, missing].filter(Boolean).join(' ');
}

let answeredAt;

// showNoAnswer keeps only the past. What the cluster has said of its present state is no longer known.
function showNoAnswer(reason) {
  document.title = 'No answer · meshnode';
  document.body.classList.add('stale');
  show('headline', el('h1', {}, mark('critical'), 'No answer from the cluster'), el('p', {}, reason));
  show('findings');
  show('tables');
  showProblem(answeredAt ? `The last answer came at ${clock(answeredAt, true)}.` : '');
}

let timer;
let round = 0;
async function update() {
  clearTimeout(timer);
  const [view, mine] = [readView(), ++round];
  // A server that waits for another is slow too, so only an error means that the cluster does not answer.
  const late = setTimeout(() => mine === round && showProblem('The cluster has not answered yet. These figures are old.'), 2 * refresh);
  try {
    const key = new URLSearchParams(location.search).get('key');
    const response = await fetch(`/data?${new URLSearchParams({ key, ...view })}`).catch(() => {
      throw new Error('meshnode dashboard has ended; start it again');
    });
    if (!response.ok) throw new Error((await response.text()).trim());
    const data = await response.json();
    if (mine !== round) return;
    if (mine === 1 && data.history?.length < 6) { // a new cluster has too little to show in an hour
      usualSpan = '5m';
      update();
    }
    answeredAt = Date.now();
    document.body.classList.remove('stale');
    draw(data, view);
    showProblem(describeGaps(data));
  } catch (error) {
    if (mine === round) showNoAnswer(error.message);
  } finally {
    clearTimeout(late);
  }
  if (mine === round && !document.hidden) timer = setTimeout(update, refresh);
}

addEventListener('hashchange', () => {
  getSelection().removeAllRanges();
  update();
});
addEventListener('keydown', (event) => {
  const view = readView();
  if (event.key === 'Escape' && view.failure) location.hash = link(withoutPanel(view));
});
document.addEventListener('visibilitychange', () => document.hidden || update());
update();
