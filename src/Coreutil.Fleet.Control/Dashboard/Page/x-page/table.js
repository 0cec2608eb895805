// A table shows one page of the rows that pass the filter, so the size of the document does not depend on the size of the cluster.
import { drawChart, makeChart } from './chart.js';
import { $, make, write } from './dom.js';
import { number } from './format.js';

const tables = [];

export function setFilter(text) {
  $('filter').value = text;
  for (const table of tables) table.draw(0);
  write($('found'), tables.filter(table => !table.section.hidden).map(table => table.describe()).join(', '));
}

function drawCell(cell, { text, style = '', onclick, progress, chart }) {
  if (onclick) {
    const button = cell.firstChild ?? cell.appendChild(make('button', { ariaHasPopup: 'dialog' }));
    button.onclick = onclick;
    write(button, text, style);
  } else if (progress) {
    if (!cell.firstChild) cell.append(make('progress', { ariaHidden: 'true' }), make('span'));
    Object.assign(cell.firstChild, { max: progress.max, value: progress.value });
    write(cell.lastChild, text, style);
  } else if (chart) {
    if (!cell.firstChild) cell.append(makeChart(), make('span'));
    drawChart(cell.firstChild, chart);
    write(cell.lastChild, text, style);
  } else {
    write(cell, text, style);
  }
}

export class Table {
  #rows = [];
  #shown = [];
  #page = 0;
  #lines = new Map();
  #range = make('span');
  #failure = make('p', { className: 'refusal', role: 'alert' });

  // key identifies a row, words returns what the filter searches, and cells returns the arguments of drawCell.
  // An optional table is hidden while it has nothing to say.
  // group returns the heading of a row, if it has one, as { title, style, summary }. The rows of a group must be neighbours.
  constructor(name, { key, words, cells, group = () => null, pageSize = 10, isOptional = false }) {
    Object.assign(this, { name, key, words, cells, group, pageSize, isOptional, section: $(name), body: $(name).querySelector('tbody') });
    this.headings = [...this.section.querySelectorAll('thead th')];
    this.previous = this.#makePager('Previous', -1);
    this.next = this.#makePager('Next', 1);
    this.section.tabIndex = -1;
    const bar = this.section.querySelector('.bar');
    bar.append(this.#range, this.previous, this.next);
    bar.after(this.#failure);
    tables.push(this);
  }

  show(rows, failure = '') {
    this.#rows = rows;
    write(this.#failure, failure);
    const isHidden = this.isOptional && rows.length === 0 && !failure;
    this.section.hidden = isHidden;
    document.querySelector(`nav [href="#${this.name}"]`).hidden = isHidden;
    this.draw(this.#page);
  }

  // The rows of the present page.
  get shown() {
    return this.#shown;
  }

  // Keeps the last rows, and says why they are old.
  showFailure(failure) {
    this.show(this.#rows, `The ${this.name} cannot be read: ${failure.message}`);
  }

  // The text for a screen reader.
  describe() {
    return `${this.name}: ${this.#range.textContent}`;
  }

  draw(page) {
    const { pageSize } = this;
    const found = this.#findRows();
    const last = Math.max(0, Math.ceil(found.length / pageSize) - 1);
    this.#page = Math.max(0, Math.min(page, last));
    const first = this.#page * pageSize;
    const shown = found.slice(first, first + pageSize);
    const range = `${number(first + 1)} to ${number(first + shown.length)} of ${number(found.length)}`;
    write(this.#range, last ? range : `${found.length || 'none'}`);
    this.previous.hidden = this.next.hidden = last === 0;
    this.previous.ariaDisabled = this.#page === 0;
    this.next.ariaDisabled = this.#page === last;
    this.#shown = shown;
    this.#drawLines(shown);
  }

  #makePager(text, step) {
    const onclick = () => {
      this.draw(this.#page + step);
      write($('found'), this.describe());
    };
    return make('button', { textContent: text, ariaLabel: `${text} ${this.name}`, onclick });
  }

  #findRows() {
    const terms = $('filter').value.toLowerCase().split(' ').filter(Boolean);
    if (terms.length === 0) return this.#rows;
    return this.#rows.filter(row => {
      const text = this.words(row).join(' ').toLowerCase();
      return terms.every(term => text.includes(term));
    });
  }

  // A row keeps its elements, so that the focus stays on it.
  #drawLines(rows) {
    const focused = this.body.contains(document.activeElement) ? document.activeElement : null;
    const lines = new Map();
    for (const row of rows) {
      const group = this.group(row);
      if (group && !lines.has(group.title)) lines.set(group.title, this.#drawHeading(group));
      lines.set(this.key(row), this.#drawLine(row));
    }

    for (const [key, line] of this.#lines) {
      if (!lines.has(key)) line.remove();
    }

    [...lines.values()].forEach((line, index) => {
      if (this.body.children[index] !== line) this.body.insertBefore(line, this.body.children[index] ?? null);
    });
    this.#lines = lines;
    if (focused) (focused.isConnected ? focused : this.section).focus({ preventScroll: true });
  }

  #drawHeading({ title, style, summary }) {
    const line = this.#lines.get(title) ?? make('tr', { className: 'group' });
    if (!line.firstChild) line.appendChild(make('th', { colSpan: this.headings.length })).append(make('b'), ' ', make('span'));
    write(line.querySelector('b'), title, style);
    write(line.querySelector('span'), summary);
    return line;
  }

  #drawLine(row) {
    const line = this.#lines.get(this.key(row)) ?? this.#makeLine();
    this.cells(row).forEach((content, index) => drawCell(line.children[index], content));
    return line;
  }

  // A narrow screen has no headings, so a cell that needs one shows the data-label of its column.
  #makeLine() {
    const line = make('tr');
    this.headings.forEach((heading, index) => {
      const cell = line.appendChild(index === 0 ? make('th', { scope: 'row' }) : make('td'));
      Object.assign(cell.dataset, heading.dataset);
    });
    return line;
  }
}
