module.exports = {
  apps: [
    { name: 'line', script: 'node main.js line --x' },
    { name: 'none', script: './tool', interpreter: 'none', args: 'none' },
  ],
};
