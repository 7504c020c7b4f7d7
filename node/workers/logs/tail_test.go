package logs

import (
	"strings"
	"testing"
	"time"
)

// TestTailHoldsTheError has a Node.js program that finds its port taken print all that it does.
func TestTailHoldsTheError(t *testing.T) {
	var kept tail
	for _, l := range strings.Split(`node:events:502
      throw er; // Unhandled 'error' event
      ^

Error: listen EADDRINUSE: address already in use :::3999
    at Server.setupListenHandle [as _listen2] (node:net:1908:16)
    at listenInCluster (node:net:1965:12)
    at Server.listen (node:net:2067:7)
    at Server.<anonymous> (/app/server.js:1:78)
    at Object.onceWrapper (node:events:638:28)
    at Server.emit (node:events:524:28)
    at emitListeningNT (node:net:1951:10)
    at process.processTicksAndRejections (node:internal/process/task_queues:81:21)
Emitted 'error' event on Server instance at:
    at emitErrorNT (node:net:1944:8)
    at process.processTicksAndRejections (node:internal/process/task_queues:82:21) {
  code: 'EADDRINUSE',
  errno: -98,
  syscall: 'listen',
  address: '::',
  port: 3999
}

Node.js v20.20.2`, "\n") {
		kept.add([]byte(l), time.Now())
	}
	if got := Headline(kept.all()); got != "Error: listen EADDRINUSE: address already in use :::3999" {
		t.Errorf("the error is said to be %q", got)
	}
}

func TestHeadline(t *testing.T) {
	for _, c := range []struct {
		tail []string
		want string
	}{
		{nil, ""},
		{[]string{"", "  ", "hello"}, "hello"},
		{[]string{"/app/server.js:3", "  throw new Error('x')", "  ^", "", "Error: no database", "    at Object.<anonymous>", "Node.js v20.20.2"}, "Error: no database"},
		{[]string{"Traceback (most recent call last):", "ModuleNotFoundError: No module named 'x'"}, "ModuleNotFoundError: No module named 'x'"},
		{[]string{"/app/x.js:1", "throw 1", "^", "1", "(Use `node --trace-uncaught ...` to show where the exception was thrown)", "Node.js v20.20.2"}, "1"},
		{[]string{"    Error.captureStackTrace(err)", "   ^", "error: password failed", "  code: '28P01',"}, "error: password failed"},
		{[]string{"loading", "fatal error: out of luck", "more"}, "fatal error: out of luck"},
		{[]string{"sh: 1: next: not found", "", "> shop@1.0.0 start", "> next start -p 8080"}, "sh: 1: next: not found"},
		{[]string{"one", "two", "    at f (x.js:1)", "^^^^", "}"}, "two"},
		{[]string{strings.Repeat("é", 300)}, strings.Repeat("é", 100)},
		{[]string{"a" + strings.Repeat("é", 300)}, "a" + strings.Repeat("é", 99)},
	} {
		if got := Headline(c.tail); got != c.want {
			t.Errorf("headline of %q: %q, want %q", c.tail, got, c.want)
		}
	}
}
