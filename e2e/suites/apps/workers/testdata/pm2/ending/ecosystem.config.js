module.exports = {
  apps: [
    { name: 'forked', script: 'server.js', args: 'forked 38021', kill_timeout: 5000 },
    { name: 'clustered', script: 'server.js', args: 'clustered 38022', instances: 1, exec_mode: 'cluster', kill_timeout: 5000 },
    { name: 'told', script: 'server.js', args: 'told 38023', shutdown_with_message: true, kill_timeout: 5000 },
  ],
};
