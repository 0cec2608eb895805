// Names, unit files and logs are hostile. They reach the document only as text, and the content security policy enforces this.
export const $ = id => document.getElementById(id);

export const make = (tag, properties) => Object.assign(document.createElement(tag), properties);

// The name of an image or a path has no blanks, so it may wrap after a slash, a colon or an underscore.
const withBreaks = text => text.split(/(?<=[/:_])/).flatMap(part => [part, make('wbr')]);

// Unchanged text stays in place, so that a selection survives and a screen reader does not repeat it.
export function write(element, text, style = element.className) {
  if (element.textContent !== text) element.replaceChildren(...(style === 'fact' && text ? withBreaks(text) : [text ?? '']));
  element.className = style;
}

export function writeList(list, lines) {
  if (list.textContent === lines.join('')) return;
  list.replaceChildren(...lines.map(textContent => make('li', { textContent })));
}

// A button that vanishes hands the focus to the Close button of its dialog, so that the keyboard keeps its place.
export function offer(button, isOffered) {
  if (!isOffered && document.activeElement === button) button.closest('dialog').querySelector('[autofocus]').focus();
  button.hidden = !isOffered;
}
