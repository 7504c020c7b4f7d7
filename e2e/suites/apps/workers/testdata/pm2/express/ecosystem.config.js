module.exports = {
  apps: [{
    name: 'shop-api',
    script: './app.js',
    instances: 2,
    exec_mode: 'cluster',
    autorestart: true,
    watch: false,
    max_memory_restart: '1G',
    env: { NODE_ENV: 'development', PORT: 38001, FEATURE: 'on' },
    env_production: { NODE_ENV: 'production', LOG_LEVEL: 'warn' },
  }],
};
