require('../probe')(process.argv[2]);
setInterval(() => {}, 1000);
