module.exports = { apps: [{ name: 'esm', script: 'server.mjs', env_staging: { NODE_ENV: 'staging' }, env: { API: 'https://example.org/?a=1&b=2' } }] };
