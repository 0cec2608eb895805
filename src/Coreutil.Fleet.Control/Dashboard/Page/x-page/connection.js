// Follows the stream of the overview, and shows whether the page is up to date.
import { readText, sleep } from './api.js';
import { $, write } from './dom.js';

const longestSilence = 20_000;
const retryPause = 2_000;
let connection = null;
let shownTone = '';

export const isLive = () => shownTone === 'good';

// Ends when the page is paused or hidden.
export const connectionSignal = () => connection.signal;

function showConnection(text, tone) {
  shownTone = tone;
  write($('connection'), text, `state ${tone}`);
  document.querySelector('main').classList.toggle('stale', tone !== 'good');
  for (const notice of document.querySelectorAll('dialog .outage')) write(notice, tone === 'good' ? '' : text);
}

// EventSource hides the reason of a refusal and does not notice a silent connection. So the page reads the events itself.
async function readChanges(onChange, signal) {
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
      const change = JSON.parse(message.slice('data:'.length));
      onChange(change, isFirst);
      isFirst = false;
      showConnection(change.canWrite ? 'Live' : 'Live, read-only', 'good');
    }
  }
}

// A hidden tab gives up its streams, because a browser opens only six connections to one server.
async function connect(onChange) {
  connection?.abort();
  connection = new AbortController();
  const { signal } = connection;
  if (document.hidden || $('pause').ariaPressed === 'true') return showConnection('Paused', 'busy');
  while (!signal.aborted) {
    const reason = await readChanges(onChange, signal).then(() => 'fleetd ended the stream', failure => failure.message);
    if (signal.aborted) return;
    showConnection(`Out of date: ${reason}. Trying again.`, 'bad');
    await sleep(retryPause);
  }
}

// The second argument of onChange is true if the change has all rows.
export function followCluster(onChange) {
  $('pause').onclick = () => {
    $('pause').ariaPressed = $('pause').ariaPressed !== 'true';
    connect(onChange);
  };
  document.onvisibilitychange = () => connect(onChange);
  connect(onChange);
}
