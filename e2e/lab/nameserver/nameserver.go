package nameserver

import (
	"net"
	"testing"

	"meshnode/e2e/lab"

	"golang.org/x/net/dns/dnsmessage"
)

// Start runs a name server at an address of the lab's client.
func Start(t testing.TB, l *lab.Lab, ip string, answer func(dnsmessage.Question) []dnsmessage.ResourceBody) {
	t.Helper()
	var c net.PacketConn
	if err := l.Inside(func() (err error) { c, err = net.ListenPacket("udp", ip+":53"); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	go func() {
		for b := make([]byte, 1500); ; {
			n, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(b[:n]) != nil || len(m.Questions) != 1 {
				continue
			}
			m.Response, m.Authoritative, m.RecursionAvailable, m.Additionals = true, true, true, nil
			header := dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET}
			for _, body := range answer(m.Questions[0]) {
				m.Answers = append(m.Answers, dnsmessage.Resource{Header: header, Body: body})
			}
			if reply, err := m.Pack(); err == nil {
				_, _ = c.WriteTo(reply, from) // the client retries
			}
		}
	}()
}
