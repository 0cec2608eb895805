// Words, numbers and colours that the tables and dialogs share.
const tones = {
  bad: ['failed', 'halted', 'lost', 'restored', 'stalled', 'unknown'],
  busy: ['away', 'drained', 'inactive', 'pending', 'restarting', 'restoring', 'skipped', 'starting', 'stopping', 'unready'],
  good: ['done', 'running', 'standby', 'succeeded', 'up'],
};
const toneByState = new Map(Object.entries(tones).flatMap(([tone, states]) => states.map(state => [state, tone])));
const clock = new Intl.DateTimeFormat('en', {
  month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23',
});

export const compare = new Intl.Collator('en', { numeric: true }).compare;
export const toneOf = state => toneByState.get(state) ?? '';
export const stateCell = (state, text = state) => ({ text, style: `state ${toneOf(state)}` });
export const number = value => value.toLocaleString('en');
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? '' : 's'}`;
export const time = text => text ? clock.format(new Date(text)) : '';
export const percent = share => `${(share * 100).toFixed(1)}%`;
export const size = bytes => bytes >= 2 ** 30 ? `${(bytes / 2 ** 30).toFixed(1)} GiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`;

export function firstLines(lines, most = 10) {
  return lines.length > most ? [...lines.slice(0, most), `and ${number(lines.length - most)} more`] : lines;
}

export function firstNames(names, most = 3) {
  const first = names.slice(0, most).join(', ');
  return names.length > most ? `${first} and ${number(names.length - most)} more` : first;
}
