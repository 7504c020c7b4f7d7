module.exports = { apps: [{ name: 'reader', script: 'reader.js' }, { name: 'fed', script: 'reader.js', args: 'fed', instances: 1, exec_mode: 'cluster' }] };
