// The counts and the health of etcd, at the top of the page.
import { cluster, findMachine, machineName, withNames } from './cluster.js';
import { $, make, write, writeList } from './dom.js';
import { number, toneOf } from './format.js';

function drawCounts(counts) {
  const [lost, away, stalled] = ['lost', 'away', 'stalled']
    .map(state => cluster.machines.filter(machine => machine.state === state).length);
  const tiles = [
    ['Machines', 'up', cluster.machines.length - lost - away - stalled],
    ['Machines', 'lost', lost],
    ['Machines', 'away', away],
    ['Machines', 'stalled', stalled],
    ...['wanted', 'running', 'pending', 'restarting', 'unready', 'failed', 'lost', 'inactive', 'unknown']
      .map(state => ['Units', state, counts[state]]),
  ];
  tiles.forEach(([subject, state, value], index) => {
    const tile = $('counts').children[index] ?? $('counts').appendChild(make('div'));
    if (!tile.firstChild) tile.append(make('dt', { textContent: `${subject} ${state}` }), make('dd'));
    write(tile.lastChild, number(value), value ? toneOf(state) : '');
    tile.hidden = ['away', 'stalled', 'inactive', 'unknown'].includes(state) && value === 0;
  });
}

function etcdTone(members) {
  if (members.some(member => member.state === 'unhealthy')) return 'bad';
  return members.length === 0 || members.some(member => member.detail) ? 'busy' : 'good';
}

function describeMember(member) {
  const name = findMachine(member.machine)?.name ? machineName(member.machine) : withNames(member.name);
  return `${name || member.id} at ${member.address}, ${member.state}: ${member.detail}`;
}

export function drawSummary(counts, { summary, members }) {
  drawCounts(counts);
  $('etcd').hidden = false;
  write($('etcd-summary'), `etcd: ${summary}`, `state ${etcdTone(members)}`);
  writeList($('members'), members.filter(member => member.detail).map(describeMember));
}
