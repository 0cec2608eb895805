// The last hour of each route, as the sum of all ingresses. Each ingress keeps its own part in memory.
import { path, read, sleep } from './api.js';
import { machineName } from './cluster.js';
import { isLive } from './connection.js';
import { number, percent } from './format.js';

const pause = 15_000;
const lookPause = 250;
const minutes = 60;
let historiesByRoute = new Map();
let gap = '';

const sum = values => values.reduce((total, value) => total + value, 0);

// Says whose requests the charts lack.
export const trafficGap = () => gap;

export function trafficCells(url) {
  const histories = historiesByRoute.get(url.replace(/^https?:\/\//, '')) ?? [];
  const perMinute = name => Array.from({ length: minutes }, (_, minute) => sum(histories.map(history => history[name][minute])));
  const [requests, errors, milliseconds] = ['requests', 'errors', 'milliseconds'].map(perMinute);
  const total = sum(requests);
  const latencies = milliseconds.map((duration, minute) => requests[minute] ? duration / requests[minute] : 0);
  return [
    { text: histories.length > 0 ? number(total) : '?', chart: { values: requests } },
    { text: total ? percent(sum(errors) / total) : '', chart: { values: errors, top: Math.max(...requests), style: 'bad' } },
    { text: total ? `${number(Math.round(sum(milliseconds) / total))} ms` : '', chart: { values: latencies } },
  ];
}

export async function followTraffic(listIngresses, onChange) {
  for (;;) {
    while (!isLive() || listIngresses().length === 0) await sleep(lookPause);
    const ids = listIngresses();
    const query = ids.map(id => path`machineID=${id}`).join('&');
    const machines = await read(`x-usage?traffic=true&${query}`).catch(() => ids.map(id => ({ id })));
    const silent = machines.filter(machine => !machine.traffic).map(machine => machineName(machine.id));
    historiesByRoute = Map.groupBy(machines.flatMap(machine => machine.traffic ?? []), history => history.route);
    gap = silent.length > 0 ? `The charts lack the requests at ${silent.join(', ')}.` : '';
    onChange();
    await sleep(pause);
  }
}
