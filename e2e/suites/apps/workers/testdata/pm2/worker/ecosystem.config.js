module.exports = {
  apps: [{ name: 'queue', script: 'worker.js', instances: 3, exec_mode: 'fork', increment_var: 'QUEUE', env: { QUEUE: 10, CONCURRENCY: '5' } }],
};
