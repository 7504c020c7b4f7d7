require('../probe')('shell');
setInterval(() => {}, 1000);
