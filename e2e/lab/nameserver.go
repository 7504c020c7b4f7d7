package lab

import (
	"net"

	"golang.org/x/net/dns/dnsmessage"
)

// ServeNames runs a name server at an address of the lab's client.
func (l *Lab) ServeNames(ip string, answer func(dnsmessage.Question) []dnsmessage.ResourceBody) {
	l.t.Helper()
	var c net.PacketConn
	if err := l.Inside(func() (err error) { c, err = net.ListenPacket("udp", ip+":53"); return err }); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { c.Close() })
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
				_, _ = c.WriteTo(reply, from) // the client asks again
			}
		}
	}()
}
