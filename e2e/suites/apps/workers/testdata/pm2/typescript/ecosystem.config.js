module.exports = {
  apps: [{ name: 'ts', script: 'src/index.ts', interpreter: 'node', interpreter_args: '-r ./register.js', env: { TS_NODE_TRANSPILE_ONLY: 'true' } }],
};
