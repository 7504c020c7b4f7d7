package tutorial

import "meshnode/e2e/lab/machines"

// expectOnlyPublicPorts tries every TCP port of the database's server from the laptop.
func (w *world) expectOnlyPublicPorts() {
	w.T.Helper()
	w.Follow(machines.Block{Output: "open: 22,80,443,7946.", Code: `node -e "(async () => { const open = []; ` +
		`const { address } = await dns.promises.lookup('web-1'); for (let port = 1; port < 65536; port++) await new Promise((next) => { ` +
		`const c = net.connect(port, address, () => { open.push(port); c.destroy(); }).on('error', () => {}).on('close', next); }); ` +
		`console.log('open: ' + open + '.'); })()"`})
}
