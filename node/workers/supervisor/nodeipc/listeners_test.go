package nodeipc

import (
	"syscall"
	"testing"
)

// A worker's processes that all listen with reusePort share the port round-robin. A process without the option gets EADDRINUSE.
func TestSeveralProcessesShareAPort(t *testing.T) {
	rec := newRecorder(func(q Query) Reply { return Reply{Address: "127.0.0.1", Port: q.Port} })
	f := emptyFamily(0, rec)
	a, b, c := member{f, New(nil, nil)}, member{f, New(nil, nil)}, member{f, New(nil, nil)}
	q := Query{Key: "null:3000:4", Port: 3000, Family: "4", Several: true}
	for _, m := range []member{a, b} {
		if r := m.Listen(q); r.Errno != 0 {
			t.Fatalf("errno %d", r.Errno)
		}
	}
	if r := c.Listen(Query{Key: q.Key, Port: 3000, Family: "4"}); r.Errno != -int(syscall.EADDRINUSE) {
		t.Errorf("without the option: errno %d", r.Errno)
	}
	picks := make(map[*Channel]int)
	for range 10 {
		ch, _ := f.listens(q.Key)
		picks[ch]++
	}
	if picks[a.ch] != 5 || picks[b.ch] != 5 {
		t.Errorf("turns %d and %d, want 5 each", picks[a.ch], picks[b.ch])
	}
	a.Unlisten(q.Key)
	select {
	case key := <-rec.unlisten:
		t.Errorf("%s counts as closed while another process has it", key)
	default:
	}
	b.Unlisten(q.Key)
	if key := await(t, "close", rec.unlisten); key != q.Key {
		t.Errorf("closed %q", key)
	}
}

// A connection goes to a listener on the same port even if the address differs, but never to another port.
func TestSamePortAtAnotherAddress(t *testing.T) {
	f := emptyFamily(0, newRecorder(nil))
	ch := New(nil, nil)
	f.holder.add("null:3000:4", ch)
	for key, want := range map[string]string{"null:3000:4": "null:3000:4", "0.0.0.0:3000:4": "null:3000:4", "::1:3000:6": "null:3000:4", "null:4000:4": "", "/tmp/3000:-1:-1": ""} {
		if _, got := f.listens(key); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}
