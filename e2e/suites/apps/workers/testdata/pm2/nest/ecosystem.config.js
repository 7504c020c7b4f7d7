module.exports = {
  apps: [{ name: 'nest', script: 'dist/main.js', args: '--config ./conf.json', instances: 1, exec_mode: 'cluster', kill_timeout: 5000, listen_timeout: 10000, source_map_support: true }],
};
