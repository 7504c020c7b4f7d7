package nodeipc

import (
	"encoding/json"
	"math"
	"os"
	"strconv"
	"strings"

	"meshnode/balancer/stats"
)

// Commands of Node's IPC channel.
const (
	cmdCluster    = "NODE_CLUSTER"
	cmdHandle     = "NODE_HANDLE"
	cmdHandleAck  = "NODE_HANDLE_ACK"
	cmdHandleNack = "NODE_HANDLE_NACK"
	// cmdPreload is ours: Node passes every command that begins with NODE_ to internal listeners only, so the app never sees it.
	cmdPreload = "NODE_MESHNODE"
)

// inbound is any message from the worker that concerns the cluster protocol.
type inbound struct {
	Cmd      string          `json:"cmd"`
	Act      string          `json:"act"`
	Seq      int64           `json:"seq"`
	Ack      *int64          `json:"ack"`
	Accepted *bool           `json:"accepted"`
	Key      string          `json:"key"`
	Index    int             `json:"index"`
	Data     json.RawMessage `json:"data"`
	Address  *string         `json:"address"`
	Port     json.RawMessage `json:"port"` // as the app gave it: a number, a text, or nothing
	AddrType json.RawMessage `json:"addressType"`
	FD       *int            `json:"fd"`
	Flags    int             `json:"flags"`
	access
	fromPreload
}

// access is who may connect to a path, beside its owner.
type access struct {
	ReadAll  bool `json:"readableAll"`
	WriteAll bool `json:"writableAll"`
}

// fromPreload is what our own messages hold.
type fromPreload struct {
	N           int64           `json:"n"`
	Version     int             `json:"version"`
	Load        *Load           `json:"load"`
	Requests    *stats.Requests `json:"requests"` // since the last report
	Ends        bool            `json:"ends"`     // it takes "end"; see Channel.AllowExit
	Unsupported *Unsupported    `json:"unsupported"`
	Facts       *Facts          `json:"facts"` // if the ping has asked for them
}

// Query is a worker's wish to listen. Address is "" for every address, an IP, a host name or an absolute path; Port is -1 for a
// path and 0 for any free port. Family is "4", "6", "udp4", "udp6" or "-1" for a path. Key names the listener: workers of one app
// that ask for the same key share it. Data is opaque (TLS ticket keys) and must be echoed, the first worker's to all.
type Query struct {
	Key      string          `json:"Key"`
	Address  string          `json:"Address"`
	Port     int             `json:"Port"`
	Family   string          `json:"Family"`
	FD       bool            `json:"FD"`
	IPv6Only bool            `json:"IPv6Only"`
	Reuse    bool            `json:"Reuse"`   // set where a datagram socket was asked for with reuseAddr.
	Several  bool            `json:"Several"` // set where a TCP port was asked for with reusePort: other processes may have it too.
	Mode     uint32          `json:"Mode"`    // what a path is to allow beyond what is usual, in bits of a file's mode.
	Data     json.RawMessage `json:"Data"`
	// Own is set where the worker can take a listening socket of its own and reports what it accepts from it (Handler.Load). It says nothing
	// about later runs of the node.
	Own bool `json:"-"`
	// Program is set where the worker is a program of its own, which listens on paths and for datagrams by itself.
	Program bool `json:"-"`
}

// UDP reports whether the worker wants a datagram socket.
func (q Query) UDP() bool { return len(q.Family) == 4 && q.Family[:3] == "udp" }

// Reply answers a Query. Errno is 0, or a negative errno that the app sees as the error of its listen call. Address, Port and IPv6
// are what the app sees as its own listening address (Port only where it asked for any: Node fails on another than it asked for); Data
// is the first worker's Data for this key, nil for the worker's own. Share is a bound socket that the worker is to use itself, a datagram
// socket, a listening one on a path, or, where Query.Own is set, a listening TCP socket; the channel closes it. Connections may be given to the
// worker by Offer beside a TCP socket, and are where there is none.
//
// Alone is set where Share is a socket that nobody else has and nobody steers. Plain has a program of its own listen by itself.
type Reply struct {
	Share   *os.File
	Alone   bool
	Plain   bool
	Errno   int
	Address string
	Port    int
	IPv6    bool
	Data    json.RawMessage
}

type sockname struct {
	Address string `json:"address"`
	Family  string `json:"family"`
	Port    int    `json:"port"`
}

type queryReply struct {
	Cmd      string          `json:"cmd"`
	Ack      int64           `json:"ack"`
	Key      string          `json:"key"`
	Errno    *int            `json:"errno"` // null means: the primary accepts and passes connections
	Data     json.RawMessage `json:"data"`
	Sockname *sockname       `json:"sockname,omitempty"`
	Alone    bool            `json:"alone,omitempty"` // for the preload: the socket is the worker's own affair
	Plain    bool            `json:"plain,omitempty"` // for the preload: the process is to listen by itself
	Seq      int64           `json:"seq"`
	udp      bool
}

type plain struct {
	Cmd  string          `json:"cmd"`
	Act  string          `json:"act,omitempty"`
	Ack  *int64          `json:"ack,omitempty"`
	N    int64           `json:"n,omitempty"`
	Rest bool            `json:"rest,omitempty"` // of a ping: report once, and stop the timer
	Look bool            `json:"look,omitempty"` // of a ping: add the Facts
	Body json.RawMessage `json:"body,omitempty"`
	Seq  int64           `json:"seq"`
}

// owned is a message with a listening socket for the preload.
type owned struct {
	Cmd  string   `json:"cmd"`
	Type string   `json:"type"`
	Msg  ownedKey `json:"msg"`
}

type ownedKey struct {
	Cmd string `json:"cmd"`
	Act string `json:"act"`
	Key string `json:"key"`
	Seq int64  `json:"seq"`
}

// shared is a queryReply that carries a socket.
type shared struct {
	Cmd  string     `json:"cmd"`
	Type string     `json:"type"`
	Msg  queryReply `json:"msg"`
}

// query turns a queryServer message into a Query. The key is built as Node 22 builds it: without the index unless the port is 0, so
// that two listen calls for one port collide as they should.
func (m inbound) query() Query {
	q := Query{Data: m.Data, FD: m.FD != nil && *m.FD >= 0, IPv6Only: m.Flags&1 != 0}
	if m.Address != nil {
		q.Address = *m.Address
	}
	q.Family = string(m.AddrType)
	if s, err := strconv.Unquote(q.Family); err == nil {
		q.Family = s
	}
	q.Port = m.port(q.UDP())
	q.Reuse, q.Several = q.UDP() && m.Flags&4 != 0, !q.UDP() && m.Flags&2 != 0
	if m.ReadAll {
		q.Mode |= 0o444
	}
	if m.WriteAll {
		q.Mode |= 0o222
	}
	addr := q.Address
	if m.Address == nil {
		addr = "null"
	}
	q.Key = addr + ":" + strconv.Itoa(q.Port) + ":" + q.Family
	if q.Port == 0 {
		q.Key += ":" + strconv.Itoa(m.Index)
	}
	return q
}

// port reads the port as Node's own bind would. A socket for datagrams without one gets a free one; a listener without one has a path.
func (m inbound) port(datagrams bool) int {
	text := strings.TrimSpace(strings.Trim(string(m.Port), `"`))
	if n, err := strconv.ParseFloat(text, 64); err == nil && n == math.Trunc(n) && math.Abs(n) <= math.MaxUint16 {
		return int(n)
	}
	if n, err := strconv.ParseInt(text, 0, 32); err == nil { // as JavaScript reads 0x1f90
		return int(n)
	}
	if datagrams {
		return 0
	}
	return -1
}

// Load is what the preload reports of its process: at once when it begins or stops to accept by itself, every 50 ms while what it has changes (5 ms where
// connections take as long or longer), and every 100 ms in any case, as a sign of life.
type Load struct {
	Open   int               `json:"open"`   // Open connections that it accepted from listening sockets of its own (count).
	Taken  map[string]uint64 `json:"taken"`  // Taken is how many it ever accepted from each, by key (count).
	Timed  uint64            `json:"timed"`  // Timed is the number of these whose time was taken, a sample (count).
	Spent  float64           `json:"spent"`  // Spent is the sum of these times (milliseconds).
	Held   bool              `json:"held"`   // Held: the app limits the connections of a server itself.
	Shut   bool              `json:"shut"`   // Shut: it accepts nothing by itself any more.
	Paths  int               `json:"paths"`  // Paths is the number of its listeners on shared Unix paths, plus their connections.
	Active float64           `json:"active"` // Active is for how long its event loop has worked (milliseconds).
	Idle   float64           `json:"idle"`   // Idle is for how long its event loop has waited (milliseconds).
}
