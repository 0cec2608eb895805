// Lets the search take options and settings as people type them, such as --private-ports and Surge=true. Its syntax would read a
// leading dash as "without", and would fail on the other signs. The theme has no hook for that in all versions, so this changes the
// query on its way to the theme's worker, whose only message with a text is the query.
const post = Worker.prototype.postMessage;

function toWords(query) {
  const words = query.split(/[\s=:^~(),/[\]]+/).map(word => word.replace(/^-+/, ''));

  // The backslash keeps a name with dashes in one piece, as the index has it.
  return words.filter(word => /\w/.test(word)).join(' ').replaceAll('-', '\\-');
}

Worker.prototype.postMessage = function (message, ...rest) {
  const isQuery = typeof message?.data === 'string';
  post.call(this, isQuery ? { ...message, data: toWords(message.data) } : message, ...rest);
};
