module.exports = {
  apps: [{ name: 'backup', script: './backup.sh', args: ['--target', 's3 bucket'], autorestart: false, cron_restart: '0 4 * * *' }],
};
