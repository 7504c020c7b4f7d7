module.exports = {
  apps: [
    { name: 'done', script: 'end.js', args: 'done 7', stop_exit_codes: [7] },
    { name: 'again', script: 'end.js', args: 'again 3', restart_delay: 300 },
  ],
};
