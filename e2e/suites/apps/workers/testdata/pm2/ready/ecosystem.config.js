module.exports = {
  apps: [{ name: 'slow', script: 'slow.js', instances: 2, exec_mode: 'cluster', wait_ready: true, listen_timeout: 3000, kill_timeout: 3000 }],
};
