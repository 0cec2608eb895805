// Divides the units into groups: those in trouble, those of each application, and the rest.
// Trouble has a group of its own, because the healthy units of one application would push the trouble of the next off the page.
import { compare, count, number, time, toneOf } from './format.js';

const isLeaving = unit => !unit.wanted && ['stopping', 'unready'].includes(unit.state);
const isInTrouble = unit => ['bad', 'busy'].includes(toneOf(unit.state)) && !unit.isChanging && !isLeaving(unit);

function troubleGroup(units) {
  const style = units.some(unit => toneOf(unit.state) === 'bad') ? 'bad' : 'busy';
  return { title: 'Needs attention', style, summary: count(units.length, 'unit'), units };
}

function deadlineOf({ isOfPreview, expires }) {
  if (!isOfPreview) return '';
  return expires ? `preview until ${time(expires)}` : 'preview with a suspended deadline';
}

function appGroup(app, all) {
  const wanted = all.filter(unit => unit.wanted);
  const running = `${number(wanted.filter(unit => toneOf(unit.state) === 'good').length)} of ${number(wanted.length)} running`;
  const troubled = all.filter(isInTrouble).length;
  return {
    app,
    title: app || 'Without an application',
    style: troubled ? 'busy' : '',
    summary: [running, troubled && `${number(troubled)} listed above`, deadlineOf(all[0])].filter(Boolean).join(', '),
    hasTrouble: troubled > 0,
    units: all.filter(unit => !isInTrouble(unit)),
  };
}

// Returns the units in the order of their groups, each with its group. A cluster without applications needs none.
export function groupUnits(units) {
  if (!units.some(unit => unit.app)) return units;
  const apps = [...Map.groupBy(units, unit => unit.app)].map(([app, all]) => appGroup(app, all));
  apps.sort((a, b) => !a.app - !b.app || b.hasTrouble - a.hasTrouble || compare(a.app, b.app));
  return [troubleGroup(units.filter(isInTrouble)), ...apps].flatMap(group => group.units.map(unit => ({ ...unit, group })));
}
