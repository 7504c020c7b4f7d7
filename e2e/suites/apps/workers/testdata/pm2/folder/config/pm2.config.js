module.exports = { apps: [{ name: 'folder', script: 'server.js', env: { WHERE: 'config' } }] };
