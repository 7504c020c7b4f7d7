package web

import (
	"bytes"
	"time"

	"meshnode/balancer/proxy/web/http1"
)

// Fields by which nodes and workers speak of a request. No client can send them.
const (
	fieldOwn     = "meshnode-"         // begins all of them, in lower case
	fieldClient  = "Meshnode-Client"   // the address of the client
	fieldSite    = "Meshnode-Site"     // the app
	fieldWorker  = "Meshnode-Port"     // the worker's port, if it is another one than usual
	fieldWaits   = "Meshnode-Waits"    // the body is held back until there is a worker; the same in the answer that says so
	fieldRefused = "Meshnode-Refused"  // no worker here has room
	fieldError   = "Meshnode-Error"    // why a peer answers in the worker's place
	fieldCookie  = "Meshnode-Cookie"   // the client's sticky cookie, or "-"; in the answer, the new one
	fieldNoFiles = "Meshnode-No-Files" // a worker has to answer, even if there is a file
	fieldLocal   = "Meshnode-Local"    // the address that the client has connected to
	fieldQueue   = "Meshnode-Queue"    // the request may be returned if the workers are busy; see queueNote
	fieldReceipt = "Meshnode-Receipt"  // in an interim answer: the target has come to the request
	fieldFor     = "X-Forwarded-For"   // the same for workers
	fieldProto   = "X-Forwarded-Proto" // http or https
	fieldHost    = "X-Forwarded-Host"
	fieldID      = "X-Request-Id"
	fieldCert    = "Client-Cert"
	fieldReal    = "X-Real-Ip" // the same as fieldFor, as many configurations of NGINX have it
	fieldPort    = "X-Forwarded-Port"
	fieldPrefix  = "X-Forwarded-Prefix" // what was taken off the path
)

// drops reports whether a field of a request is not passed on: what only nodes may say, and what a client says of itself in a proxy's place.
func (c *client) drops(name []byte) bool {
	return ofNodes(name) || c.arrival.Peer == "" && ofProxies(name)
}

func ofNodes(name []byte) bool {
	return len(name) > len(fieldOwn) && http1.Is(name[:len(fieldOwn)], fieldOwn)
}

// isCredential reports whether a field must not stand in the trailers of plain HTTP (RFC 9110, 6.5.1). In gRPC it is metadata.
func isCredential(name []byte) bool {
	return http1.Is(name, "authorization") || http1.Is(name, "set-cookie") || http1.Is(name, "cookie")
}

// isForgedTrailer reports whether a client must not send a trailer. Some servers merge trailers into the head.
func isForgedTrailer(name []byte) bool {
	name = bytes.ReplaceAll(name, []byte{'_'}, []byte{'-'})
	return isCredential(name) || ofNodes(name) || ofProxies(name)
}

// ofProxies reports whether a field is one that proxies tell workers, and no client does.
func ofProxies(name []byte) bool {
	for _, lower := range [...]string{"x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "x-forwarded-port", "forwarded", "x-real-ip", "x-request-id", "client-cert", "client-cert-chain"} {
		if http1.Is(name, lower) {
			return true
		}
	}
	return false
}

// appendForwarded appends what a worker is to know of a request that came in here.
func (c *client) appendForwarded(b []byte, from *origin) []byte {
	if c.arrival.Peer != "" {
		return b
	}
	start := len(b) + len(fieldFor+": ")
	b = from.client.Addr().Unmap().AppendTo(append(b, fieldFor+": "...))
	client := b[start:]
	b = append(append(b, "\r\n"+fieldReal+": "...), client...)
	b = append(b, "\r\n"+fieldProto+": http"...)
	if from.secure {
		b = append(b, 's')
	}
	b = append(append(b, "\r\n"+fieldPort+": "...), from.port()...)
	b = append(append(b, "\r\n"+fieldHost+": "...), from.host...)
	b = append(append(b, "\r\n"+fieldID+": "...), from.id...)
	if from.cert != "" {
		b = append(append(b, "\r\n"+fieldCert+": "...), from.cert...)
	}
	return append(b, from.via...)
}

// via is the line by which a gateway names itself and the protocol that the request came in (RFC 9110, 7.6.3).
func (c *client) via(r *http1.Request) string {
	switch {
	case c.isStream():
		return "\r\nVia: 2 meshnode\r\n"
	case r.Minor == 0:
		return "\r\nVia: 1.0 meshnode\r\n"
	}
	return "\r\nVia: 1.1 meshnode\r\n"
}

// dateField is the Date of an answer that leaves now (RFC 9110, 6.6.1).
func (s *shard) dateField() http1.Field {
	if now := time.Now(); now.Unix() != s.scratch.dateSecond {
		s.scratch.date, s.scratch.dateSecond = now.UTC().AppendFormat(append(s.scratch.date[:0], "Date: "...), http1.DateLayout), now.Unix()
	}
	return http1.Field{Name: s.scratch.date[:len("Date")], Value: s.scratch.date[len("Date: "):]}
}

// newID names a request. It holds until the next one is read.
func (s *shard) newID() []byte {
	id := random()
	for i := range s.scratch.id {
		s.scratch.id[i] = "0123456789abcdef"[id&15]
		id >>= 4
	}
	return s.scratch.id[:]
}

// field is the value of a field, nil if it is not there.
func field(h *http1.Head, name string) []byte {
	for _, f := range h.Fields {
		if len(f.Name) == len(name) && bytes.EqualFold(f.Name, []byte(name)) {
			return f.Value
		}
	}
	return nil
}

// refusedAfterDrop is the value of fieldRefused if a worker was given the request, and closed the connection. Older versions ignore it.
const refusedAfterDrop = "dropped"

// refusedBusy is the value of fieldRefused for a request with fieldQueue that has found the workers busy.
const refusedBusy = "busy"
