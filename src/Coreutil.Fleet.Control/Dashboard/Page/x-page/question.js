// Asks before anything stops. Cancel has the focus, so Enter and Escape both change nothing.
import { $, write, writeList } from './dom.js';

const dialog = $('question');

$('cancel').onclick = () => dialog.close();
$('confirm').onclick = event => {
  // The second half of a double click was aimed at the button that has opened the question.
  if (event.detail < 2) dialog.close('yes');
};

// Resolves to true if the user has confirmed.
export function ask({ title, text, lines = [], verb }) {
  if (dialog.open) return Promise.resolve(false);
  write($('question-title'), title);
  write($('question-text'), text);
  writeList($('question-list'), lines);
  write($('confirm'), verb);
  dialog.returnValue = '';
  dialog.showModal();
  return new Promise(answer => dialog.addEventListener('close', () => answer(dialog.returnValue === 'yes'), { once: true }));
}
