package certs

import (
	"net"
	"strings"

	"meshnode/store/spec"
)

// certTable maps host names to certificates. It is immutable.
type certTable struct {
	names    map[string]*keyPair // by host name, wildcard or IP address
	rank     map[*keyPair]int    // the higher rank wins between an exact and a wildcard match
	fallback *keyPair            // for clients without SNI; nil if the table is empty
}

// newCertTable indexes pairs, which must be sorted best last. If several cover a name, the last wins.
func newCertTable(pairs []*keyPair) *certTable {
	t := &certTable{names: make(map[string]*keyPair)}
	for _, p := range pairs {
		for _, name := range p.names {
			t.names[name] = p
		}
	}
	if len(pairs) > 0 {
		t.fallback = pairs[len(pairs)-1]
	}
	return t
}

// HasCertificate reports whether there is a certificate for a host.
func (t *Terminator) HasCertificate(host string) bool {
	return host != "" && t.table.Load().findCert(host, nil) != nil
}

// findCert returns the certificate for name, or nil. For an empty name it tries the local IP address, then the fallback.
func (t *certTable) findCert(name string, local net.Addr) *keyPair {
	if name == "" {
		if tcp, ok := local.(*net.TCPAddr); ok {
			if p := t.names[tcp.AddrPort().Addr().Unmap().String()]; p != nil {
				return p
			}
		}
		return t.fallback
	}
	name = normalizeHost(name)
	p, wildcard := t.names[name], t.names[spec.Wildcard(name)]
	if p == nil || (wildcard != nil && t.rank[wildcard] > t.rank[p]) {
		return wildcard
	}
	return p
}

func normalizeHost(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
