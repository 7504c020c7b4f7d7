module.exports = { apps: [{ name: 'poll', script: 'poll.js', restart_delay: 500, env: { SOURCE: 'feed' } }] };
