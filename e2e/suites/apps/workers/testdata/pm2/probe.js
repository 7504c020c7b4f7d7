'use strict';
// Writes down what a program is given by its process manager, in "seen" beside this file: the latest of each instance, and a letter for each run.
const fs = require('fs');
const path = require('path');

const dir = path.join(__dirname, 'seen');

function standardInput() {
  try {
    const s = fs.fstatSync(0);
    if (s.isFIFO() || s.isSocket()) return 'pipe';
    return s.isCharacterDevice() ? 'device' : 'file';
  } catch {
    return 'closed';
  }
}

module.exports = function see(name, more) {
  const who = `${name}-${process.env.NODE_APP_INSTANCE ?? process.env.SLOT ?? 0}`;
  fs.mkdirSync(dir, { recursive: true });
  fs.appendFileSync(path.join(dir, who + '.runs'), '.');
  const seen = {
    arguments: process.argv.slice(2),
    'arguments of node': process.execArgv,
    script: process.argv[1],
    main: require.main === undefined ? null : require.main.filename,
    folder: process.cwd(),
    user: process.getuid(),
    group: process.getgid(),
    'standard input': standardInput(),
    'speaks to its parent': typeof process.send === 'function' && process.connected,
    'primary of cluster': require('cluster').isPrimary,
    environment: process.env,
    ...more,
  };
  const file = path.join(dir, who + '.json');
  fs.writeFileSync(file + '.part', JSON.stringify(seen));
  fs.renameSync(file + '.part', file);
};
