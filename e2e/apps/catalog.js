'use strict';
// An Express app that renders a page from data for each request.
const app = require('express')();

const stored = JSON.stringify(Array.from({ length: 500 }, (_, id) => ({ id, name: `Product <${(id * 7919) % 1000}>`, cents: (id * 104729) % 9999 })));
const escape = (text) => text.replace(/[<>&]/g, (c) => `&#${c.charCodeAt(0)};`);

app.get('/', (req, res) => {
  const products = JSON.parse(stored).sort((a, b) => a.name.localeCompare(b.name));
  res.send(`<ul>${products.map((p) => `<li id="p${p.id}">${escape(p.name)}: ${(p.cents / 100).toFixed(2)}</li>`).join('')}</ul>`);
});
app.listen(3000);
