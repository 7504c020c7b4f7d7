package handshake

import (
	"bytes"
	"net/netip"
	"strings"
	"testing"
)

func TestPreambleVersions(t *testing.T) {
	p := Preamble{App: "shop", Key: "null:80:4", Client: netip.MustParseAddrPort("10.1.2.3:1234")}
	plain := p.Append(nil)
	if plain[2] != preamblePlain {
		t.Errorf("version %d for what every node understands", plain[2])
	}
	p.Local = netip.MustParseAddrPort("10.0.0.1:443")
	for _, b := range [][]byte{plain, p.Append(nil)} {
		got, err := Read(bytes.NewReader(b))
		want := p
		if b[2] == preamblePlain {
			want.Local = netip.AddrPort{}
		}
		if err != nil || got != want {
			t.Errorf("%+v, %v, want %+v", got, err, want)
		}
	}
}

func TestNamesOfEveryLength(t *testing.T) {
	for n := 1; n <= maxLongName; n++ {
		p := Preamble{App: strings.Repeat("a", n), Key: "null:80:4"}
		b := p.Append(nil)
		if got, err := Read(bytes.NewReader(b)); err != nil || got != p {
			t.Fatalf("%d bytes: %+v, %v", n, got, err)
		}
		if n <= maxName && int(b[preambleFixed]) != n {
			t.Fatalf("older nodes cannot read a name of %d bytes", n)
		}
	}
}

func FuzzPreamble(f *testing.F) {
	f.Add(Preamble{App: "a"}.Append(nil))
	f.Add(Preamble{App: "shop", Key: "null:80:4", Client: netip.MustParseAddrPort("192.0.2.1:1234")}.Append([]byte{}))
	f.Add(Preamble{App: "shop", Key: "::1:80:6", Client: netip.MustParseAddrPort("[2001:db8::1]:65535")}.Append([]byte{}))
	f.Add(Preamble{App: strings.Repeat("a", maxName), Key: strings.Repeat("k", maxName), Local: netip.MustParseAddrPort("[2001:db8::1]:65535")}.Append(nil))
	f.Add(Preamble{App: strings.Repeat("a", maxLongName)}.Append(nil))
	f.Add([]byte("MF\x01"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		p, err := Read(r)
		if err != nil {
			return
		}
		used := len(b) - r.Len()
		if used > preambleFixed+preambleAddress+4+maxLongName+maxName {
			t.Errorf("%d bytes were read", used)
		}
		again, err := Read(bytes.NewReader(p.Append(nil)))
		if err != nil || again != p {
			t.Errorf("%+v becomes %+v, %v", p, again, err)
		}
	})
}
