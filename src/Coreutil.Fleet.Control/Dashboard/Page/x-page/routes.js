// The table of routes with their certificates, and the ingresses that serve them.
import { machineName } from './cluster.js';
import { $ } from './dom.js';
import { compare, number } from './format.js';
import { Table } from './table.js';
import { trafficCells, trafficGap } from './traffic.js';

const calendar = new Intl.DateTimeFormat('en', { dateStyle: 'medium' });
const hasTrouble = route => route.healthy === 0 || Boolean(problemOf(route));
let sortedRoutes = [];
let ingressIds = [];

function problemOf(route) {
  const maintenance = route.isInMaintenance ? 'closed for maintenance' : '';
  return [maintenance, certificateProblemOf(route), ...route.warnings ?? []].filter(Boolean).join('; ');
}

function certificateProblemOf({ url, expires, error }) {
  if (error) return error;
  if (expires) return new Date(expires) < new Date() ? 'its certificate has expired' : '';
  return url.startsWith('https:') ? 'its certificate has not come yet' : '';
}

function toneOfRoute(route) {
  if (route.healthy === 0) return 'bad';
  return problemOf(route) ? 'busy' : 'good';
}

const table = new Table('routes', {
  isOptional: true,
  key: route => route.url,
  words: route => [route.url, route.service],
  cells: route => [
    { text: route.url },
    { text: `${number(route.healthy)} healthy`, style: `state ${toneOfRoute(route)}` },
    { text: route.service },
    ...trafficCells(route.url),
    { text: route.expires ? calendar.format(new Date(route.expires)) : '' },
    { text: problemOf(route), style: 'detail' },
  ],
});

export const drawRoutes = () => table.show(sortedRoutes, ingressIds.length > 0 ? trafficGap() : '');
export const listIngresses = () => ingressIds;

export function updateRoutes(routes, ingresses) {
  const names = ingresses.map(one => `${machineName(one.machine)} (${one.error ?? `ports ${one.httpPort}, ${one.httpsPort}`})`);
  $('ingresses').textContent = names.length > 0 ? `Ingress on ${names.join(', ')}` : 'No machine has an ingress: give one --ingress.';
  $('ingresses').className = names.length === 0 || ingresses.some(one => one.error) ? 'refusal' : 'detail';
  sortedRoutes = routes.sort((a, b) => hasTrouble(b) - hasTrouble(a) || compare(a.url, b.url));
  ingressIds = routes.length > 0 ? ingresses.map(one => one.machine) : [];
  drawRoutes();
}
