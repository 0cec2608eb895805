// The table of events.
import { machineName, machineWords } from './cluster.js';
import { time, toneOf } from './format.js';
import { Table } from './table.js';

const table = new Table('events', {
  key: event => JSON.stringify(event),
  words: event => [event.unit, event.text, event.by, ...machineWords(event.machine)],
  cells: event => [
    { text: time(event.time) },
    { text: event.unit, style: 'words' },
    { text: machineName(event.machine) },
    { text: event.text, style: `words ${toneOf(event.text)}` },
    { text: event.by, style: 'words' },
  ],
});

export const drawEvents = events => table.show(events);
