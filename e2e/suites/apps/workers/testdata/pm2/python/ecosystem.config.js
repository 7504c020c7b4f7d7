module.exports = { apps: [{ name: 'ml', script: 'serve.py', interpreter: 'python3', args: '--model small', env: { MODEL: 'v1', PORT: 38009 } }] };
