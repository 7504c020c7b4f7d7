'use strict';
const app = require('express')();
app.get('/', (req, res) => res.json({ node: process.env.MESHNODE_NODE, worker: process.env.MESHNODE_WORKER?.split('/')[1], remote: req.ip }));
app.listen(3000);
