package api

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/user"
	"strconv"
	"strings"

	"meshnode/node/portable/api/connlimit"
)

// Ways to a node.
const (
	ViaSocket = "socket" // the Unix socket: whoever may open it may do everything
	ViaRemote = "remote" // the peer port, with an operator's certificate
	ViaPeer   = "peer"   // the peer port, as one server asks another
)

// Roles of operators who come with a certificate.
const (
	RoleAdmin    = "admin"    // looks and changes
	RoleViewer   = "viewer"   // looks
	RolePreviews = "previews" // deploys and deletes the previews of one project
	RoleHosts    = "hosts"    // adds and removes the hosts of one project
)

// Caller is the origin of a request. A peer's name and identity stand in Certificate and Serial; without a cluster key they are what it says of itself.
type Caller struct {
	Via         string `json:"via"`                   // one of the above; empty = a way that nobody has described, which gets nothing
	UID         int    `json:"uid"`                   // number of the user at the socket, as the kernel says; -1 = there is none
	User        string `json:"user,omitempty"`        // name of that user, where the server has one
	Login       string `json:"login,omitempty"`       // the login user behind sudo, or else the user@machine that a client by SSH names
	PID         int    `json:"pid,omitempty"`         // process at the socket
	Certificate string `json:"certificate,omitempty"` // name in the certificate
	Role        string `json:"role,omitempty"`        // role in that certificate
	Project     string `json:"project,omitempty"`     // to which that role is limited
	Serial      string `json:"serial,omitempty"`      // serial number of an operator's certificate, identity of a server
	From        string `json:"from,omitempty"`        // address it comes from
}

type callerKey struct{}

// CallerOf is who makes the request of a context.
func CallerOf(ctx context.Context) Caller {
	c, ok := ctx.Value(callerKey{}).(Caller)
	if !ok {
		return Caller{UID: -1}
	}
	return c
}

// LocalAddrOf returns the address at which the request of a context has arrived, or "".
func LocalAddrOf(ctx context.Context) string {
	if addr, ok := ctx.Value(http.LocalAddrContextKey).(net.Addr); ok {
		return addr.String()
	}
	return ""
}

// withCaller keeps who is at the other end of a connection in the context of all its requests.
func withCaller(ctx context.Context, c net.Conn, of func(net.Conn) Caller) context.Context {
	c = connlimit.Unwrap(c)
	if of == nil {
		return ctx
	}
	return context.WithValue(ctx, callerKey{}, of(c))
}

// Named fills in who the user is by name, which takes a look at files.
func (c Caller) Named() Caller {
	if c.UID < 0 {
		return c
	}
	number := strconv.Itoa(c.UID)
	c.User = userName(number)
	if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", c.PID)); err == nil {
		c.Login = cmp.Or(loginOf(string(text), number), c.Login)
	}
	return c
}

// noLogin is what the kernel says of processes that no login has started: services, and what runs in containers.
const noLogin = "4294967295"

// loginOf is who has logged in, by what the kernel says; empty if that is the user himself, or nobody.
func loginOf(text, self string) string {
	text = strings.TrimSpace(text)
	if text == noLogin || text == self {
		return ""
	}
	if _, err := strconv.ParseUint(text, 10, 32); err != nil {
		return ""
	}
	if name := userName(text); name != "" {
		return name
	}
	return "uid " + text
}

// Name is how a caller is called in a list; empty where he has no name.
func (c Caller) Name() string {
	c = c.Named()
	return cmp.Or(c.Certificate, c.Login, c.User)
}

// userName is the name of a user by number, where the server has one.
func userName(number string) string {
	u, err := user.LookupId(number)
	if err != nil {
		return ""
	}
	return u.Username
}

// clip keeps what is recorded and repeated short, whatever was sent.
func clip(s string) string {
	const limit = 512
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "..."
}
