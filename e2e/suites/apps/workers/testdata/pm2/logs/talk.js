require('../probe')(process.argv[2]);
console.log('out', process.argv[2]);
console.error('err', process.argv[2]);
setInterval(() => {}, 1000);
