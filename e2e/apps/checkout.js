'use strict';
// A shop whose checkout always fails.
const app = require('express')();
app.get('/products/:id', (req, res) => res.end());
app.get('/search', (req, res) => setTimeout(() => res.end(), 900));
app.post('/checkout', function chargeCard() { throw new Error('no payment provider <b>\x1b[2J'); });
app.listen(3000);
