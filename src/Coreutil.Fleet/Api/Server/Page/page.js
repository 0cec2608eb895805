// Names, metadata and logs are hostile. They reach the document only as text, and the content security policy enforces this.
const pageSize = 10;
const longestLog = 200_000;
const longestSilence = 20_000;
const retryPause = 2_000;
const tones = {
  failed: 'bad', lost: 'bad', running: 'good', up: 'good',
  away: 'busy', drained: 'busy', unready: 'busy', pending: 'busy', restarting: 'busy', starting: 'busy', stopping: 'busy',
};
const compare = new Intl.Collator('en', { numeric: true }).compare;
const clock = new Intl.DateTimeFormat('en', { month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' });

const machines = new Map();
const units = new Map();
let canWrite = false;
let connection = null;
let opened = null;

const $ = id => document.getElementById(id);
const make = (tag, properties) => Object.assign(document.createElement(tag), properties);
const number = value => value.toLocaleString('en');
const sleep = milliseconds => new Promise(done => setTimeout(done, milliseconds));
const unitKey = unit => `${unit.name}/${unit.machine}`;
const unitPath = (name, what) => `x-units/${encodeURIComponent(name)}/${what}`;
const legend = id => [id.slice(0, 8), machines.get(id)?.ip].filter(Boolean).join('/');
const shorten = text => text.replace(/\b([0-9a-f]{8})[0-9a-f]{24}\b/g, '$1');
const urgency = row => ({ bad: 0, busy: 1 })[tones[row.state]] ?? (row.restarts || row.state === 'inactive' || row.running < row.wanted ? 2 : 3);
const byAddress = (one, other) => compare(machines.get(one)?.ip ?? '', machines.get(other)?.ip ?? '') || compare(one, other);
const stateCell = state => ({ text: state, style: `state ${tones[state] ?? ''}` });

// Unchanged text stays in place, so that a selection survives and a screen reader does not repeat it.
function write(element, text, style = element.className) {
  if (element.textContent !== text) element.textContent = text;
  element.className = style;
}

async function request(path, options) {
  const reply = await fetch(`fleet/v1/${path}`, { cache: 'no-store', ...options });
  if (reply.ok) return reply;
  const body = await reply.json().catch(() => null);
  throw new Error(body?.error?.message || `HTTP status ${reply.status}`);
}

async function* readText(path, signal) {
  const reader = (await request(path, { signal })).body.pipeThrough(new TextDecoderStream()).getReader();
  for (let piece; !(piece = await reader.read()).done;) yield piece.value;
}

// A table shows one page of its rows, so the size of the document does not depend on the size of the cluster.
class Table {
  rows = [];
  page = 0;
  lines = new Map();

  constructor(name, { key, words, cells }) {
    Object.assign(this, { name, key, words, cells, body: $(name).querySelector('tbody'), range: make('span') });
    [this.previous, this.next] = [['Previous', -1], ['Next', 1]].map(([text, step]) => make('button', {
      textContent: text,
      ariaLabel: `${text} ${name}`,
      onclick: () => write($('found'), this.draw(this.page + step)),
    }));
    $(name).tabIndex = -1;
    $(name).querySelector('.bar').append(this.range, this.previous, this.next);
  }

  // Returns the text for a screen reader.
  draw(page = this.page) {
    const terms = $('filter').value.toLowerCase().split(' ').filter(Boolean);
    const found = this.rows.filter(row => terms.every(term => this.words(row).join(' ').toLowerCase().includes(term)));
    const last = Math.max(0, Math.ceil(found.length / pageSize) - 1);
    this.page = Math.max(0, Math.min(page, last));
    const first = this.page * pageSize;
    const shown = found.slice(first, first + pageSize);
    write(this.range, last ? `${number(first + 1)} to ${number(first + shown.length)} of ${number(found.length)}` : `${found.length || 'none'}`);
    this.previous.hidden = this.next.hidden = last === 0;
    this.previous.ariaDisabled = this.page === 0;
    this.next.ariaDisabled = this.page === last;

    const focused = this.body.contains(document.activeElement) ? document.activeElement : null;
    const lines = new Map(shown.map(row => [this.key(row), this.drawLine(row)]));
    for (const [key, line] of this.lines) if (!lines.has(key)) line.remove();
    [...lines.values()].forEach((line, index) => {
      if (this.body.children[index] !== line) this.body.insertBefore(line, this.body.children[index] ?? null);
    });
    this.lines = lines;
    if (focused) (focused.isConnected ? focused : $(this.name)).focus({ preventScroll: true });
    return `${this.name}: ${this.range.textContent}`;
  }

  drawLine(row) {
    const line = this.lines.get(this.key(row)) ?? make('tr');
    this.cells(row).forEach(({ text, style, onclick }, index) => {
      const cell = line.children[index] ?? line.appendChild(index ? make('td') : make('th', { scope: 'row' }));
      write(onclick ? cell.firstChild ?? cell.appendChild(make('button', { onclick })) : cell, text, style);
    });
    return line;
  }
}

const tables = {
  units: new Table('units', {
    key: unitKey,
    words: unit => [unit.name, unit.state, unit.machine, legend(unit.machine), machines.get(unit.machine)?.metadata],
    cells: unit => [
      { text: unit.name, onclick: () => openUnit(unit) },
      stateCell(unit.state),
      { text: legend(unit.machine) },
      { text: number(unit.restarts), style: unit.restarts ? 'busy' : '' },
      { text: shorten(unit.detail), style: 'detail' },
    ],
  }),
  machines: new Table('machines', {
    key: machine => machine.id,
    words: machine => [machine.id, legend(machine.id), machine.state, machine.metadata],
    cells: machine => [
      { text: legend(machine.id), onclick: () => filter($('filter').value === machine.id ? '' : machine.id) },
      stateCell(machine.state),
      { text: `${machine.running} of ${machine.wanted}`, style: machine.running < machine.wanted ? 'busy' : '' },
      { text: machine.lastSeen ? `last seen ${clock.format(new Date(machine.lastSeen))}` : machine.metadata.replaceAll(',', ', '), style: 'detail' },
    ],
  }),
  events: new Table('events', {
    key: event => JSON.stringify(event),
    words: event => [event.unit, event.machine, legend(event.machine), event.text],
    cells: event => [
      { text: clock.format(new Date(event.time)) },
      { text: event.unit },
      { text: event.machine.slice(0, 8) },
      { text: event.text, style: tones[event.text] ?? '' },
    ],
  }),
};

function filter(text) {
  $('filter').value = text;
  write($('found'), Object.values(tables).map(table => table.draw(0)).join(', '));
}

function apply(change) {
  for (const machine of change.oldMachines) machines.delete(machine.id);
  for (const machine of change.newMachines) machines.set(machine.id, machine);
  for (const unit of change.oldUnits) units.delete(unitKey(unit));
  for (const unit of change.newUnits) units.set(unitKey(unit), unit);
  canWrite = change.canWrite;
  tables.units.rows = [...units.values()].sort((a, b) => urgency(a) - urgency(b) || compare(a.name, b.name) || byAddress(a.machine, b.machine));
  tables.machines.rows = [...machines.values()].sort((a, b) => urgency(a) - urgency(b) || byAddress(a.id, b.id));
  tables.events.rows = change.events;
  for (const table of Object.values(tables)) table.draw();
  drawCounts(change.counts);
  drawEtcd(change.etcd);
  if (opened) drawUnit(opened);
}

function drawCounts(counts) {
  const [lost, away] = ['lost', 'away'].map(state => tables.machines.rows.filter(machine => machine.state === state).length);
  const tiles = [
    ['Machines', 'up', machines.size - lost - away],
    ['Machines', 'lost', lost],
    ['Machines', 'away', away],
    ...['wanted', 'running', 'pending', 'restarting', 'unready', 'failed', 'lost'].map(state => ['Units', state, counts[state]]),
  ];
  tiles.forEach(([subject, state, count], index) => {
    if (!$('counts').children[index]) $('counts').appendChild(make('div')).append(make('dt', { textContent: `${subject} ${state}` }), make('dd'));
    write($('counts').children[index].lastChild, number(count), count && tones[state] || '');
    $('counts').children[index].hidden = state === 'away' && count === 0;
  });
}

function etcdTone(members) {
  if (members.some(member => member.state === 'unhealthy')) return 'bad';
  return members.length === 0 || members.some(member => member.detail) ? 'busy' : 'good';
}

function drawEtcd({ summary, members }) {
  $('etcd').hidden = false;
  write($('etcd-summary'), `etcd: ${summary}`, `state ${etcdTone(members)}`);
  const lines = members.filter(member => member.detail)
    .map(member => `${shorten(member.name) || member.id} at ${member.address}, ${member.state}: ${member.detail}`);
  if ($('members').textContent !== lines.join('')) $('members').replaceChildren(...lines.map(textContent => make('li', { textContent })));
}

function showConnection(text, tone) {
  write($('connection'), text, `state ${tone}`);
  document.querySelector('main').classList.toggle('stale', tone !== 'good');
}

// EventSource hides the reason of a refusal and does not notice a silent connection. So the page reads the events itself.
async function follow(signal) {
  const silence = new AbortController();
  const expect = () => setTimeout(() => silence.abort(new Error('fleetd does not answer')), longestSilence);
  let timer = expect();
  let rest = '';
  let isFirst = true;
  for await (const text of readText('x-overview/stream', AbortSignal.any([signal, silence.signal]))) {
    clearTimeout(timer);
    timer = expect();
    const messages = (rest + text).split('\n\n');
    rest = messages.pop();
    for (const message of messages.filter(message => message.startsWith('data:'))) {
      if (isFirst) [machines, units].forEach(rows => rows.clear());
      isFirst = false;
      apply(JSON.parse(message.slice('data:'.length)));
      showConnection(canWrite ? 'Live' : 'Live, read-only', 'good');
    }
  }
}

// A hidden tab gives up its streams, because a browser opens only six connections to one server.
async function connect() {
  connection?.abort();
  const { signal } = connection = new AbortController();
  if (document.hidden || $('pause').ariaPressed === 'true') return showConnection('Paused', 'busy');
  while (!signal.aborted) {
    const reason = await follow(signal).then(() => 'fleetd ended the stream', failure => failure.message);
    if (signal.aborted) return;
    showConnection(`Out of date: ${reason}. Trying again.`, 'bad');
    if (opened) write($('state'), `Out of date: ${reason}.`, 'state bad');
    await sleep(retryPause);
  }
}

function openUnit({ name, machine }) {
  opened?.log?.abort();
  opened = { name, machine };
  write($('unit-title'), name);
  for (const id of ['refusal', 'why', 'obstacles', 'log']) write($(id), '');
  drawUnit(opened);
  $('unit').showModal();
}

function drawUnit(view) {
  // The dialog follows a unit that moves to another machine.
  const copies = tables.units.rows.filter(unit => unit.name === view.name);
  const unit = units.get(unitKey(view)) ?? copies[0];
  const wanted = copies.filter(copy => copy.wanted).length;
  view.action = wanted ? 'stop' : 'start';
  const isTriggered = tables.units.rows.some(other => other.name !== view.name && other.name.replace(/\.(timer|socket|path)$/, '.service') === view.name);
  $('switch').hidden = !canWrite || !unit || (isTriggered && !wanted);
  write($('switch'), wanted > 1 ? `Stop on ${number(wanted)} machines` : wanted ? 'Stop' : 'Start');
  if (!unit) return write($('state'), 'destroyed', 'state');
  write($('state'), unit.machine ? `${unit.state} on ${legend(unit.machine)}: ${unit.detail}` : unit.state, stateCell(unit.state).style);
  if (!view.log || view.log.signal.aborted || view.machine !== unit.machine) {
    view.machine = unit.machine;
    followLog(view);
  }
  explain(view);
}

// An explanation looks at every machine, so only one request runs at a time.
async function explain(view) {
  view.isOutdated = true;
  if (view.isAsking) return;
  for (view.isAsking = true; view.isOutdated && view === opened; await sleep(retryPause)) {
    view.isOutdated = false;
    const report = await request(unitPath(view.name, 'why')).then(reply => reply.json()).catch(failure => ({ summary: failure.message, machines: [] }));
    if (view !== opened) return;
    const lines = [...Map.groupBy(report.machines, machine => machine.obstacle?.replace(`"${machine.id}" `, '') ?? 'fits')].map(([reason, group]) =>
      `${shorten(reason)}: ${group.slice(0, 3).map(machine => legend(machine.id)).join(', ')}${group.length > 3 ? ` and ${number(group.length - 3)} more` : ''}`);
    if (lines.length > pageSize) lines.splice(pageSize, Infinity, `"fleetctl why ${view.name}" shows ${number(lines.length - pageSize)} more reasons.`);
    write($('why'), shorten(report.summary));
    if ($('obstacles').textContent !== lines.join('')) $('obstacles').replaceChildren(...lines.map(textContent => make('li', { textContent })));
  }
  view.isAsking = false;
}

async function followLog(view) {
  view.log?.abort();
  const own = view.log = new AbortController();
  const log = new Text(view.machine ? '' : 'The unit has no machine, and so no log.');
  $('log').replaceChildren(log);
  if (!view.machine) return;
  const append = text => {
    const isAtEnd = $('log').scrollHeight - $('log').scrollTop - $('log').clientHeight < 8;
    log.appendData(text);
    log.deleteData(0, Math.max(0, log.length - longestLog));
    if (isAtEnd) $('log').scrollTop = $('log').scrollHeight;
  };
  try {
    const path = unitPath(view.name, `journal?lines=200&follow=true&machineID=${encodeURIComponent(view.machine)}`);
    for await (const text of readText(path, AbortSignal.any([own.signal, connection.signal]))) append(text);
    append('fleetd ended the log.');
  } catch (failure) {
    append(failure.name === 'AbortError' ? 'The page is paused.' : `The log cannot be read: ${failure.message}`);
  }
  own.abort();
}

$('switch').onclick = () => {
  const { name, action } = opened;
  write($('refusal'), '');
  request(unitPath(name, action), { method: 'POST' }).catch(failure => write($('refusal'), `Cannot ${action} ${name}: ${failure.message}`));
};
$('close').onclick = () => $('unit').close();
$('unit').onclose = () => {
  if ($('unit').open) return;
  opened?.log?.abort();
  opened = null;
};
$('pause').onclick = () => {
  $('pause').ariaPressed = $('pause').ariaPressed !== 'true';
  connect();
};
$('filter').oninput = () => filter($('filter').value);
document.onkeydown = event => {
  if (event.key !== '/' || $('unit').open || event.target === $('filter')) return;
  event.preventDefault();
  $('filter').focus();
  $('filter').select();
};
document.onvisibilitychange = connect;
connect();
