const common = { cwd: __dirname, time: true, env: { REGION: 'eu' } };
module.exports = {
  apps: [
    { ...common, name: 'web', script: 'web.js', port: 38013 },
    { ...common, name: 'mailer', script: 'mailer.js', instances: '1', env: { ...common.env, NODE_ENV: 'production' } },
  ],
};
