package nodeipc

import (
	"bufio"

	"net"
	"net/netip"

	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// startProgram runs text as a standalone Node.js program, not as a cluster worker.
func startProgram(t *testing.T, text string, reply func(Query) Reply) *worker {
	t.Helper()
	return startAs(t, inheritsDesk, exec.Command(nodePath(t), script(t, "app.js", text)), reply)
}

// connect passes a new connection to the worker and returns the client's end.
func (w *worker) connect(key string) client {
	w.t.Helper()
	c, fd := w.dial()
	if o := w.pass(key, fd, netip.AddrPort{}); o != Accepted {
		w.t.Fatalf("outcome %d", o)
	}
	return client{c, bufio.NewReader(c)}
}

// A standalone program sees the same state as under plain Node.js, gets connections, and exits when it has nothing left to do.
func TestProgramIsItsOwnPrimary(t *testing.T) {
	w := startProgram(t, `
		const cluster = require('cluster');
		const server = require('http').createServer((req, res) => { res.end('hello'); if (req.url === '/') server.close(); });
		server.listen(3000);
		const { address, port, family } = server.address(); // at once
		process.send([cluster.isPrimary, cluster.isWorker, process.connected, server.listening, address, port, family].join(' '));
	`, nil)
	key := await(t, "listen call", w.key)
	if got, want := w.message(), "true false true true 127.0.0.1 3000 IPv4"; key != "null:3000:4" || got != want {
		t.Errorf("%s: the app sees %q, want %q", key, got, want)
	}
	await(t, "listening", w.rec.listening)
	c := w.connect(key)
	if body, _ := w.get(c); body != "hello" {
		t.Errorf("answer %q", body)
	}
	if got := await(t, "close of the server", w.rec.unlisten); got != key {
		t.Errorf("closed %q", got)
	}
	c.c.Close()
	if err := await(t, "end of the program", w.end); err != nil {
		t.Errorf("the program ended with %v, want code 0", err)
	}
}

// A script without a server exits by itself; its sockets to the node do not keep it alive.
func TestProgramEndsByItself(t *testing.T) {
	w := startProgram(t, `setTimeout(() => process.send('done'), 100);`, nil)
	if got := w.message(); got != "done" {
		t.Errorf("the app says %q", got)
	}
	if err := await(t, "end of the program", w.end); err != nil {
		t.Errorf("the program ended with %v, want code 0", err)
	}
}

// A port in use gives the same error as under plain Node.js, whether the node refuses the port or lets the program bind it.
func TestProgramIsAnsweredAsBySystem(t *testing.T) {
	text := `
		const net = require('net');
		const tell = (e) => [e.name, e.message, e.code, e.errno, e.syscall, e.address, e.port].join(' ');
		const say = process.send ? (m) => process.send(m) : console.log;
		net.createServer().on('error', (e) => say(tell(e))).listen(PORT);`
	taken, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	text = strings.ReplaceAll(text, "PORT", port)
	plain, err := exec.Command(nodePath(t), "-e", text).CombinedOutput()
	if err != nil {
		t.Fatal(err)
	}
	w := startProgram(t, text, func(Query) Reply { return Reply{Errno: -int(syscall.EADDRINUSE)} })
	if got, want := w.message(), strings.TrimSpace(string(plain)); got != want {
		t.Errorf("the app sees %q, under plain Node %q", got, want)
	}
	w = startProgram(t, text, func(Query) Reply { return Reply{Plain: true} })
	if got, want := w.message(), strings.TrimSpace(string(plain)); got != want {
		t.Errorf("left to the system the app sees %q, under plain Node %q", got, want)
	}
}

// Connections reach the workers that a program forks with the cluster module.
func TestProgramHasWorkersOfItsOwn(t *testing.T) {
	w := startProgram(t, `
		const cluster = require('cluster');
		if (cluster.isPrimary) cluster.fork().on('listening', () => process.send('up'));
		else require('http').createServer((req, res) => res.end('worker ' + cluster.worker.id)).listen(3000);`, replyWithListener(t))
	key := await(t, "listen call", w.key)
	if got := w.message(); got != "up" {
		t.Errorf("the app says %q", got)
	}
	if body, _ := w.get(w.connect(key)); body != "worker 1" {
		t.Errorf("answer %q", body)
	}
}

// replyWithListener returns a handler for listen calls that gives the worker its own listening socket.
func replyWithListener(t *testing.T) func(Query) Reply {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	addr := l.Addr().(*net.TCPAddr)
	return func(q Query) Reply {
		if !q.Own {
			t.Error("the program is not known to take a socket of its own")
		}
		f, err := l.File()
		if err != nil {
			t.Error(err)
		}
		return Reply{Address: "127.0.0.1", Port: addr.Port, Share: f}
	}
}

// A program accepts from its own listening socket and also takes passed connections. Closing the server releases both.
func TestProgramAcceptsByItself(t *testing.T) {
	var addr string
	reply := replyWithListener(t)
	w := startProgram(t, `
		const server = require('http').createServer((req, res) => res.end('hello'));
		server.listen(3000);
		process.on('message', () => { server.close(); process.channel.unref(); });`, func(q Query) Reply {
		r := reply(q)
		addr = net.JoinHostPort(r.Address, strconv.Itoa(r.Port))
		return r
	})
	key := await(t, "listen call", w.key)
	await(t, "listening", w.rec.listening)
	for w.rec.load.Load() == nil || w.rec.load.Load().Taken[key] == 0 {
		c, err := net.DialTimeout("tcp4", addr, limit)
		if err != nil {
			t.Fatal(err)
		}
		if body, _ := w.get(client{c, bufio.NewReader(c)}); body != "hello" {
			t.Errorf("answer %q", body)
		}
		c.Close()
	}
	if body, _ := w.get(w.connect(key)); body != "hello" {
		t.Errorf("answer %q", body)
	}
	if err := w.ch.Send([]byte(`"stop"`)); err != nil {
		t.Fatal(err)
	}
	if err := await(t, "end of the program", w.end); err != nil {
		t.Errorf("the program ended with %v, want code 0", err)
	}
}

// A program still gets connections after process.disconnect.
func TestProgramDisconnects(t *testing.T) {
	w := startProgram(t, `
		const server = require('http').createServer((req, res) => { res.end(said.join(' ')); server.close(); });
		const said = [];
		process.on('disconnect', () => said.push('disconnected', process.connected));
		server.listen(3000, () => process.disconnect());`, nil)
	key := await(t, "listen call", w.key)
	await(t, "listening", w.rec.listening)
	c := w.connect(key)
	if body, _ := w.get(c); body != "disconnected false" {
		t.Errorf("answer %q", body)
	}
	c.c.Close()
	if err := await(t, "end of the program", w.end); err != nil {
		t.Errorf("the program ended with %v, want code 0", err)
	}
}

// If the socket for listen calls is closed, as after an upgrade of the node, the program opens a new one.
func TestProgramAsksAnotherWay(t *testing.T) {
	w := startProgram(t, `
		process.once('message', () => require('http').createServer((req, res) => res.end('hello')).listen(3000, () => process.send('up')));
		process.send('ready');`, nil)
	w.message()
	w.fam.desk.Close()
	if err := w.ch.Send([]byte(`"listen"`)); err != nil {
		t.Fatal(err)
	}
	key := await(t, "listen call", w.key)
	if got := w.message(); got != "up" {
		t.Errorf("the app says %q", got)
	}
	c, fd := w.dial()
	defer unix.Close(fd)
	if err := w.fam.Offer(key, fd, netip.AddrPort{}, w.out.of("")); err != nil {
		t.Fatal(err)
	}
	if o := await(t, "outcome of the offer", w.out.c); o != Accepted {
		t.Fatalf("outcome %d", o)
	}
	if body, _ := w.get(client{c, bufio.NewReader(c)}); body != "hello" {
		t.Errorf("answer %q", body)
	}
}
