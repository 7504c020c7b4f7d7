require('../probe')('mailer');
setInterval(() => {}, 1000);
