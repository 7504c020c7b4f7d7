module.exports = {
  apps: [
    { name: 'one', script: 'talk.js', args: 'one', out_file: './logs/out.log', error_file: './logs/err.log' },
    { name: 'two', script: 'talk.js', args: 'two', instances: 2, exec_mode: 'cluster', merge_logs: true, output: 'logs/two.log', error: 'logs/two-err.log' },
    { name: 'split', script: 'talk.js', args: 'split', instances: 2, exec_mode: 'fork', out_file: 'logs/split.log', error_file: '/dev/null' },
  ],
};
