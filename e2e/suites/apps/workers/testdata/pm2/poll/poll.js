require('../probe')('poll');
console.log('polled');
