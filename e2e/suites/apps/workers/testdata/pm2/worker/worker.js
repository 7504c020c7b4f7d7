require('../probe')('queue');
setInterval(() => {}, 1000);
