module.exports = {
  apps: [
    { name: 'text', script: 'args.js', args: 'text --name "Jane Doe" --path=/tmp/x -v' },
    { name: 'list', script: 'args.js', args: ['list', '--json', '{"a": 1}', "it's", ''] },
  ],
};
