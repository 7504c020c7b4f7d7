package nodeipc

import (
	"os/exec"
	"testing"
)

// runScript returns what Node.js prints when it runs a script.
func runScript(t *testing.T, script string, args ...string) (string, error) {
	t.Helper()
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("needs Node.js")
	}
	out, err := exec.CommandContext(t.Context(), "node", append([]string{"-e", script}, args...)...).CombinedOutput()
	return string(out), err
}

// Only an async resource can wake a worker. With one request finished and another hanging, the script prints two reports and the resources
// that the request counter has created.
func TestCountingDoesNotWakeAnIdleWorker(t *testing.T) {
	out, err := runScript(t, `
		const http = require('http'), made = [];
		require('async_hooks').createHook({ init: (id, type) => new Error().stack.includes('count.cjs') && made.push(type) }).enable();
		const counter = require('./preload/count.cjs');
		counter.begin();
		const server = http.createServer((request, response) => {
			if (request.url === '/') return response.end();
			process.stdout.write(JSON.stringify([counter.take().classes, counter.take(), made]), () => process.exit());
		}).listen(0, '127.0.0.1', () => {
			const url = 'http://127.0.0.1:' + server.address().port;
			http.get(url, (response) => response.resume().on('end', () => http.get(url + '/hang')));
		});`)
	if want := "[[0,1,0,0,0],null,[]]"; err != nil || out != want {
		t.Errorf("got %s, %v; want %s", out, err, want)
	}
}

// Each case sends raw requests on one connection, and prints the counts of 1xx to 5xx when the server's side of it has closed.
func TestCountingOfConnectionsThatClose(t *testing.T) {
	for paths, want := range map[string]string{
		"/ /leave": "0,1,0,1,0", "/ /drop": "0,1,0,0,1", "/stream": "0,1,0,0,0", "/ /upgrade": "0,1,0,0,0",
		"/head": "0,0,0,1,0", "/error": "0,0,0,0,1", "/break": "0,0,0,0,1",
	} {
		out, err := runScript(t, `
			const http = require('http'), counter = require('./preload/count.cjs');
			counter.begin();
			let client;
			const report = (socket) => socket.on('close', () => process.stdout.write(String(counter.take().classes), () => process.exit()));
			const server = http.createServer(({ url, socket }, response) => {
				if (url === '/') return response.end();
				report(socket);
				if (url === '/stream') response.flushHeaders();
				if (url === '/head') response.writeHead(200);
				if (url === '/drop') setImmediate(() => socket.destroy());
				else if (url === '/error') response.destroy(new Error('the source of a pipeline has failed'));
				else if (url === '/break') response.write('a part', () => response.destroy());
				else client.end();
			}).on('upgrade', (request, socket) => setImmediate(() => { // as libraries for WebSockets do
				new http.ServerResponse(request).assignSocket(socket);
				report(socket).destroy();
			})).listen(0, '127.0.0.1', () => {
				client = require('net').connect(server.address().port, '127.0.0.1').on('error', () => {}).resume();
				client.write(process.argv[1].split(' ').map((path) => 'GET ' + path + ' HTTP/1.1\r\nHost: a\r\n' +
					(path === '/upgrade' ? 'Connection: upgrade\r\nUpgrade: x\r\n' : '') + '\r\n').join(''));
			});`, paths)
		if err != nil || out != want {
			t.Errorf("%s: got %s, %v; want %s", paths, out, err, want)
		}
	}
}

// The script advances the clock by 5 s after each step, and prints the reported numbers of overdue requests and of durations.
func TestCountingOfHangs(t *testing.T) {
	for path, want := range map[string]string{"/head": "1 0, 0 1", "/stream": "1 0, 0 1", "/handed-on": "0 0, 0 0"} {
		out, err := runScript(t, `
			let seconds = 10;
			process.hrtime = () => [seconds, 0];
			const http = require('http'), counter = require('./preload/count.cjs');
			function report() {
				seconds += 5;
				const { overdue = 0, durations = [0] } = counter.take() ?? {};
				return overdue + ' ' + durations.reduce((a, b) => a + b);
			}
			counter.begin();
			const server = http.createServer(({ url, socket }, response) => {
				const end = (first) => process.stdout.write(first + ', ' + report(), () => process.exit());
				if (url === '/handed-on') {
					const child = require('child_process').spawn('node', ['-e', 'process.on("message", () => {})'],
						{ stdio: [0, 1, 2, 'ipc'] });
					return child.send('socket', socket, () => end(report()));
				}
				response.writeHead(200);
				const first = report();
				response.write('a stream', () => url === '/stream' ? end(first) : socket.on('close', () => end(first)).destroy());
			}).listen(0, '127.0.0.1', () => http.get('http://127.0.0.1:' + server.address().port + process.argv[1]).on('error', () => {}));
			`, path)
		if err != nil || out != want {
			t.Errorf("%s: got %s, %v; want %s", path, out, err, want)
		}
	}
}
