module.exports = {
  apps: [{ name: 'dev', script: 'src/server.js', watch: ['src'], ignore_watch: ['node_modules', 'src/uploads'], watch_delay: 200, env: { NODE_ENV: 'development' } }],
};
