require('../probe')('backup');
