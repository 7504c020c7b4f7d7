require('../probe')(process.argv[2]);
process.exit(Number(process.argv[3]));
