const usualEventGroups = 14;
const crashSeconds = 10;

// The link holds the failure itself, so that newer ones do not replace it while it is read.
const failureLink = (view, app, route, failure) => link({ ...view, app, route, failure: JSON.stringify(failure) });

function crashLink(event, view) {
  const failure = { time: event.time, seconds: crashSeconds, node: event.node, worker: event.worker, crash: true };
  return failureLink(view, event.app, '', failure);
}

// parseFailure returns undefined for a link that was cut or edited.
function parseFailure(text) {
  try {
    const failure = JSON.parse(text);
    return Number.isNaN(Date.parse(failure.time)) ? undefined : failure;
  } catch {
    return undefined;
  }
}

function describeFailure(f, route) {
  const worker = `${f.worker ? `worker ${f.worker}` : 'the workers'} on ${f.node}`;
  if (route) return [`${route}: status ${f.status} ${f.cause ?? ''} at ${clock(f.time, true)}`, `Request ${f.request_id}, ${worker}.`];
  if (f.crash) return [`The output before ${clock(f.time, true)}`, `The last ${crashSeconds} s of ${worker}.`];
  return [`The output of the run of ${clock(Date.parse(f.time) - 1000 * f.seconds, true)}`, `${f.cause || 'It still runs'}, ${worker}.`];
}

function drawOutput({ lines, error }) {
  if (error) return el('p', { class: 'warning' }, `The output cannot be read: ${error}`);
  if (!lines) return el('p', {}, 'The log has no line of the worker from that time.');
  return el('pre', {}, lines.map((l) => `${uncoloured(l.text)}\n`).join(''));
}

function drawFailure({ output, routes = [] }, view) {
  const close = el('a', { href: link(withoutPanel(view)) }, 'Close');
  const failure = parseFailure(view.failure);
  if (!failure || !output) {
    return [el('h2', {}, 'This link is incomplete'), el('p', {}, 'Choose the failure again, in the routes or events below. ', close)];
  }
  const [title, subject] = describeFailure(failure, view.route);
  const others = routes.find((r) => r.route === view.route)?.failures ?? [];
  const otherLink = (other) => [' ', el('a', { href: failureLink(view, view.app, view.route, other) }, clock(other.time, true))];
  return [el('h2', {}, title), el('p', { class: 'dim' }, `${subject} `, close), drawOutput(output),
    others.length > 0 && el('p', { class: 'dim' }, 'Last failures:', others.map(otherLink))];
}

// groupRecurring joins the crashes, runs or changes of a service of one app, so that they hide nothing else. The newest come first.
function groupRecurring(events) {
  const isRecurring = (e) => ['worker', 'job', 'service'].includes(e.kind) && !['failover', 'updated'].includes(e.code);
  const groups = Map.groupBy(events.toReversed(), (e) => (isRecurring(e) ? `${e.kind} ${e.app}` : e.id));
  return [...groups.values()];
}

// drawEventGroup names a group after its worst event. A worker that was replaced in order is less bad than one that has crashed.
function drawEventGroup(group, view) {
  const [event] = group.toSorted((a, b) => rank(severityOf(a)) - rank(severityOf(b)) || Boolean(a.code) - Boolean(b.code));
  const hasCrashed = event.kind === 'worker' && !event.code;
  return el('li', {}, el('time', { datetime: event.time }, clock(event.time)), mark(severityOf(event)),
    el('div', {}, el('span', { class: view.all === 'events' ? undefined : 'brief', title: event.text }, event.text), ' ',
      hasCrashed && [el('a', { href: crashLink(event, view) }, 'Its output'), ' '],
      group.length > 1 && restLink(view, 'events', `and ${group.length - 1} more`)));
}

function drawEvents({ events, older_events: hasOlder }, view) {
  if (!events) return false;
  const isWhole = view.all === 'events';
  const groups = isWhole ? events.toReversed().map((e) => [e]) : groupRecurring(events);
  const shown = isWhole ? groups : groups.slice(0, usualEventGroups);
  const isCut = hasOlder || shown.length < groups.length;
  return [el('h2', {}, 'Events'), el('ul', {}, shown.map((group) => drawEventGroup(group, view))),
    isCut && el('p', {}, restLink(view, 'events', 'Older events')), isWhole && el('p', {}, fewerLink(view))];
}

function drawLogs({ logs, older_logs: hasOlder }, view) {
  if (!logs) return false;
  const isWhole = view.all === 'logs';
  const rest = isWhole ? `These are the last ${plural(logs.length, 'line')}; for older ones: meshnode logs ${shellQuote(view.app)} -since 24h` :
    restLink(view, 'logs', 'Older lines');
  return [el('h2', {}, 'Logs'), hasOlder && el('p', { class: 'dim' }, rest),
    el('pre', {}, logs.map((l) => `${clock(l.time, true)} ${l.worker}@${l.node} ${uncoloured(l.text)}\n`).join('')),
    isWhole && el('p', {}, fewerLink(view))];
}
