package lab

import "fmt"

// PublicIP returns the i-th address of the network created by AddPublicNetwork. Host i has address i.
func PublicIP(i int) string { return fmt.Sprintf("192.0.2.%d", i) }

// AddPublicNetwork connects the client and each host's eth1 to a second bridge.
func (l *Lab) AddPublicNetwork() {
	l.t.Helper()
	l.ip("-n", l.sw(), "link", "add", "br1", "address", "02:77:00:00:01:fe", "up", "type", "bridge")
	l.ip("-n", l.sw(), "addr", "add", PublicIP(clientNumber)+"/24", "dev", "br1")
	for _, h := range l.hosts {
		h.JoinPublicNetwork()
	}
}

// JoinPublicNetwork connects a host that was added after AddPublicNetwork.
func (h *Host) JoinPublicNetwork() {
	l := h.lab
	l.ip("-n", h.ns, "link", "add", "eth1", "up", "type", "veth", "peer", "name", h.publicPort(), "netns", l.sw())
	l.ip("-n", l.sw(), "link", "set", h.publicPort(), "master", "br1", "up")
	l.ip("-n", h.ns, "addr", "add", h.PublicIP()+"/24", "dev", "eth1")
}

// PublicIP returns the host's address in the public network.
func (h *Host) PublicIP() string { return PublicIP(h.number) }

// PublicClientIP returns the client's address in the public network.
func (l *Lab) PublicClientIP() string { return PublicIP(clientNumber) }

func (h *Host) publicPort() string { return fmt.Sprintf("q%d", h.number) }

// CutPublic is Cut for eth1.
func (h *Host) CutPublic() { h.lab.ip("-n", h.lab.sw(), "link", "set", h.publicPort(), "down") }

// DetachPublic is Detach for eth1.
func (h *Host) DetachPublic() { h.lab.ip("-n", h.lab.sw(), "link", "set", h.publicPort(), "nomaster") }

// MendPublic undoes CutPublic and DetachPublic.
func (h *Host) MendPublic() {
	h.lab.ip("-n", h.lab.sw(), "link", "set", h.publicPort(), "master", "br1", "up")
}
