module.exports = { apps: [{ name: 'nobody', script: 'server.js', uid: 65534, gid: 65534, env: { HOME: '/tmp' } }] };
