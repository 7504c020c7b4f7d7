module.exports = {
  apps: [{ name: 'next', script: './bin/next', args: 'start -p 38003', env: { NODE_ENV: 'production' } }],
};
