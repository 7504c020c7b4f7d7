package nameserver

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"
)

// A probe is a query with an EDNS option from the range for local use (RFC 6891, 9). The option holds a nonce. In the response it holds
// the server's State, and a MAC over that, the nonce and the server's name.
const (
	probeOption                   = 65001
	nonceSize, stateSize, macSize = 12, 18, 16
)

// State is what a server tells the others about itself.
type State struct {
	Score   uint32
	Apps    uint32 // differs between servers that know different versions of the apps
	Index   uint64 // of its configuration
	IsWell  bool   // it should get visitors
	HasIPv6 bool   // it reaches another server by IPv6
}

func (s State) encode() []byte {
	encoded := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, s.Score), s.Apps)
	encoded = append(binary.BigEndian.AppendUint64(encoded, s.Index), 0, 0)
	if s.IsWell {
		encoded[stateSize-2] = 1
	}
	if s.HasIPv6 {
		encoded[stateSize-1] = 1
	}
	return encoded
}

func signState(key []byte, node string, nonce, state []byte) []byte {
	derive := hmac.New(sha256.New, key)
	derive.Write([]byte("meshnode dns probes v1"))
	mac := hmac.New(sha256.New, derive.Sum(nil))
	mac.Write(slices.Concat(nonce, state, []byte(node)))
	return mac.Sum(nil)[:macSize]
}

// orEmptyKey lets a cluster without a key probe too.
func orEmptyKey(keys [][]byte) [][]byte {
	if len(keys) == 0 {
		return [][]byte{nil}
	}
	return keys
}

func findProbeData(edns *dns.OPT) []byte {
	if edns == nil {
		return nil
	}
	for _, option := range edns.Option {
		local, isLocal := option.(*dns.EDNS0_LOCAL)
		if isLocal && local.Code == probeOption {
			return local.Data
		}
	}
	return nil
}

func (s *Server) answerProbe(query, response *dns.OPT, own State) {
	nonce := findProbeData(query)
	if len(nonce) != nonceSize {
		return
	}
	s.probedAt.Store(time.Now().UnixNano())
	state := own.encode()
	mac := signState(orEmptyKey(s.keys())[0], s.node, nonce, state)
	response.Option = append(response.Option, &dns.EDNS0_LOCAL{Code: probeOption, Data: append(state, mac...)})
}

// LastProbed returns when a probe has last come in, or a port was opened for them.
func (s *Server) LastProbed() time.Time { return time.Unix(0, s.probedAt.Load()) }

// Probe asks the name server at addr for its state. It fails unless that is the server node, and has one of the keys.
func Probe(ctx context.Context, addr netip.Addr, zone, node string, keys [][]byte) (State, error) {
	return probeAt(ctx, netip.AddrPortFrom(addr, Port), zone, node, keys)
}

func probeAt(ctx context.Context, addr netip.AddrPort, zone, node string, keys [][]byte) (State, error) {
	nonce := make([]byte, nonceSize)
	_, _ = rand.Read(nonce) // it never fails
	query := new(dns.Msg).SetQuestion(zone+".", dns.TypeSOA).SetEdns0(maxPacketSize, false)
	query.RecursionDesired = false
	query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: probeOption, Data: nonce}}
	var client dns.Client
	conn, err := client.DialContext(ctx, addr.String())
	if err != nil {
		return State{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // the library follows only a context's deadline
	response, _, err := client.ExchangeWithConnContext(ctx, query, conn)
	if err != nil {
		return State{}, err
	}
	data := findProbeData(response.IsEdns0())
	isSignedBy := func(key []byte) bool {
		return hmac.Equal(data[stateSize:], signState(key, node, nonce, data[:stateSize]))
	}
	if len(data) != stateSize+macSize || !slices.ContainsFunc(orEmptyKey(keys), isSignedBy) {
		return State{}, errors.New("another name server answers there")
	}
	return State{Score: binary.BigEndian.Uint32(data), Apps: binary.BigEndian.Uint32(data[4:]), Index: binary.BigEndian.Uint64(data[8:]),
		IsWell: data[stateSize-2] == 1, HasIPv6: data[stateSize-1] == 1}, nil
}
