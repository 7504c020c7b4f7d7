package nodeipc

import (
	"path/filepath"
	"testing"
)

// The script passes a Unix socket to the preload code as a new connection, prints the addresses that an app would see, and resets the
// socket.
func TestSocketPairActsAsTCP(t *testing.T) {
	for key, want := range map[string]string{
		"null:3000:4": "127.0.0.1 3000 IPv4", "10.0.0.5:80:4": "10.0.0.5 80 IPv4",
		"null:0:4:0": "127.0.0.1 0 IPv4", "::1:8080:6": "::1 8080 IPv6", ":::81:6": "127.0.0.1 81 IPv4",
	} {
		out, err := runScript(t, `
			const net = require('net'), { hear } = require('./preload/hear.cjs');
			const [, key, path] = process.argv;
			net.createServer((socket) => {
				hear({ act: 'newconn', key, remote: { address: '192.0.2.7', port: 5, family: 'IPv4' } }, socket._handle);
				process.stdout.write([socket.remoteAddress, socket.localAddress, socket.localPort, socket.address().family].join(' '));
				socket.resetAndDestroy();
			}).listen(path, () => net.connect(path).on('close', () => process.exit()).resume());`, key, filepath.Join(t.TempDir(), "s"))
		if err != nil || out != "192.0.2.7 "+want {
			t.Errorf("%s: got %s, %v; want %s", key, out, err, want)
		}
	}
}
