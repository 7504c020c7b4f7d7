package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"testing"
)

// helloRecorder is a connection that records a TLS ClientHello.
type helloRecorder struct {
	sniffConn
	sent bytes.Buffer
}

func (r *helloRecorder) Write(b []byte) (int, error) { return r.sent.Write(b) }

func clientHelloFor(name string) []byte {
	r := &helloRecorder{sniffConn: sniffConn{Reader: bytes.NewReader(nil)}}
	_ = tls.Client(r, &tls.Config{ServerName: name, InsecureSkipVerify: true}).Handshake()
	return r.sent.Bytes()
}

func TestServerNameIn(t *testing.T) {
	hello := clientHelloFor("Shop.Example.com")
	for n := range hello {
		if name, err := ParseServerName(hello[:n]); !errors.Is(err, ErrIncompleteHello) {
			t.Fatalf("%d of %d bytes: %q, %v", n, len(hello), name, err)
		}
	}
	for _, more := range []string{"", "what the client sends behind it"} {
		if name, err := ParseServerName(append(bytes.Clone(hello), more...)); err != nil || name != "shop.example.com" {
			t.Errorf("%q, %v", name, err)
		}
	}
	if name, err := ParseServerName(clientHelloFor("192.0.2.1")); err != nil || name != "" {
		t.Errorf("without a name: %q, %v", name, err)
	}
	for what, first := range map[string][]byte{"HTTP": []byte("GET / HTTP/1.1\r\n\r\n"), "another record": {22, 3, 1, 0, 4, 2, 0, 0, 0},
		"endless": append([]byte{22, 3, 1, 63, 0, 1, 0, 255, 255}, make([]byte, MaxClientHello)...)} {
		if _, err := ParseServerName(first); !errors.Is(err, ErrNotTLS) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func FuzzServerNameIn(f *testing.F) {
	f.Add(clientHelloFor("shop.example.com"))
	f.Add([]byte{22, 3, 1})
	f.Fuzz(func(t *testing.T, first []byte) {
		if _, err := ParseServerName(first); errors.Is(err, io.EOF) {
			t.Error(err)
		}
	})
}
