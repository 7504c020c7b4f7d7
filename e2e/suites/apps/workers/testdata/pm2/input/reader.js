const see = require('../probe');
const name = process.argv[2] || 'reader';
let ended = false;
process.stdin.on('end', () => { ended = true; }).resume();
setTimeout(() => see(name, { 'standard input has ended': ended }), 500);
setInterval(() => {}, 1000);
