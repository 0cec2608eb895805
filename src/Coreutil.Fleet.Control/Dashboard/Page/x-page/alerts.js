// The table of alerts, like "fleetctl alerts".
import { withNames } from './cluster.js';
import { $, write } from './dom.js';
import { time } from './format.js';
import { Table } from './table.js';

const table = new Table('alerts', {
  key: alert => `${alert.name}/${alert.subject}`,
  words: alert => [alert.name, alert.subject, alert.cause],
  cells: alert => [
    { text: alert.name, style: 'state bad' },
    { text: time(alert.since) },
    { text: withNames(alert.cause), style: 'cause' },
    { text: alert.next, style: 'command' },
  ],
});

export function drawAlerts(alerts, secret) {
  table.show(alerts);
  $('alerts').classList.toggle('firing', alerts.length > 0);
  write($('receiver'), secret ? `Sent to the URL in the secret ${secret}` : 'No receiver: see "fleetctl alerts enable"');
}
