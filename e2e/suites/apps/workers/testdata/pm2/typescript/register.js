// Stands in for ts-node/register: it takes the types out, of which there is one here.
const { readFileSync } = require('fs');
require.extensions['.ts'] = (module, file) => module._compile(readFileSync(file, 'utf8').replace(/: number/g, ''), file);
