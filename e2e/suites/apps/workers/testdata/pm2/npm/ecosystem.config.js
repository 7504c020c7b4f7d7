module.exports = { apps: [{ name: 'site', script: 'npm', args: 'run start', cwd: __dirname, env: { SITE: 'blog' } }] };
