package sentinel

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config/certfile"
	"meshnode/node/portable/text/redisinfo"
)

const queryTimeout = time.Second

// Client talks to the instances and Sentinels of one Redis. It keeps its connections until Close.
type Client struct {
	database api.DatabaseResult
	self     api.ReplicaMember
	// instances and sentinels are by node. This server's instance is reached by its plain port, which is never closed.
	instances, sentinels map[string]*peer
}

// NewClient returns a client for use on the node of a member.
func NewClient(database api.DatabaseResult, node string) (*Client, error) {
	dialTLS, err := replicas.NewDialer(database.Replicas)
	if err != nil {
		return nil, err
	}
	c := &Client{database: database, self: database.Replicas.Find(node), instances: map[string]*peer{}, sentinels: map[string]*peer{}}
	for _, m := range database.Replicas.Members {
		c.instances[m.Node] = &peer{addr: m.Addr(database.ReplicaPort()), password: database.Password, dial: dialTLS}
		c.sentinels[m.Node] = &peer{addr: m.Addr(database.SentinelPort()), dial: dialTLS}
	}
	var plain net.Dialer
	plain.SetMultipathTCP(false)
	c.instances[node] = &peer{addr: fmt.Sprint("127.0.0.1:", database.InstancePort()), password: database.Password, dial: plain.DialContext}
	return c, nil
}

// Close ends the connections.
func (c *Client) Close() {
	for node := range c.instances {
		c.instances[node].close()
		c.sentinels[node].close()
	}
}

// peer is one Redis or Sentinel.
type peer struct {
	addr, password string
	dial           certfile.DialFunc
	conn           redis.Conn
}

type command []any

// send returns the replies to all commands, or the first error among them.
func (p *peer) send(ctx context.Context, commands ...command) ([]any, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err := p.connect(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range commands {
		_ = p.conn.Send(fmt.Sprint(c[0]), c[1:]...) // the replies fail too
	}
	replies, err := redis.Values(redis.DoContext(p.conn, ctx, ""))
	if err != nil {
		p.close()
		return nil, err
	}
	for _, reply := range replies {
		refusal, isRefused := reply.(redis.Error)
		if isRefused {
			return nil, refusal
		}
	}
	return replies, nil
}

// query is send for commands that may be repeated, as is needed if the peer has ended the kept connection.
func (p *peer) query(ctx context.Context, commands ...command) ([]any, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	wasConnected := p.conn != nil
	replies, err := p.send(ctx, commands...)
	if wasConnected && p.conn == nil {
		return p.send(ctx, commands...)
	}
	return replies, err
}

func (p *peer) connect(ctx context.Context) (err error) {
	if p.conn != nil {
		return nil
	}
	p.conn, err = redis.DialContext(ctx, "tcp", p.addr, redis.DialContextFunc(p.dial), redis.DialPassword(p.password))
	return err
}

func (p *peer) close() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// Observe fails if this server's instance does not answer. The facts have the Sentinels' views even then.
func (c *Client) Observe(ctx context.Context) (Facts, error) {
	f := Facts{Self: c.self.Node, Views: c.AskSentinels(ctx)}
	var err error
	f.Own, err = c.inspect(ctx, c.self.Node)
	if err == nil && !f.IsSettled() {
		f.Peers = askEach(ctx, c.listOthers(), c.inspect)
	}
	return f, err
}

// AskSentinels returns the views of those that answer, by node.
func (c *Client) AskSentinels(ctx context.Context) map[string]View {
	return askEach(ctx, c.database.Replicas.ListNodes(), c.fetchView)
}

func (c *Client) listOthers() (nodes []string) {
	for _, m := range c.database.Replicas.Members {
		if m != c.self {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// askEach asks the nodes at once, and leaves out those that fail.
func askEach[T any](ctx context.Context, nodes []string, ask func(context.Context, string) (T, error)) map[string]T {
	answers := make(map[string]T)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() {
			answer, err := ask(ctx, node)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answers[node] = answer
		})
	}
	wg.Wait()
	return answers
}

// findMember returns the zero value for the address of no member, like that of a client which takes a dump.
func (c *Client) findMember(ip string) api.ReplicaMember {
	for _, m := range c.database.Replicas.Members {
		if m.IP.String() == ip {
			return m
		}
	}
	return api.ReplicaMember{}
}

func (c *Client) inspect(ctx context.Context, node string) (Instance, error) {
	replies, err := c.instances[node].query(ctx, command{"INFO"},
		command{"CONFIG", "GET", "tls-port", "tls-cert-file", "tls-replication", "replica-priority"})
	if err != nil {
		return Instance{}, err
	}
	text, _ := redis.String(replies[0], nil)
	settings, _ := redis.StringMap(replies[1], nil)
	info := redisinfo.Parse(text)
	in := Instance{IsPrimary: !info.IsReplica(), IsLoading: info["loading"] == "1", HasKeys: info.HasKeys(),
		CannotStore: info["aof_last_write_status"] == "err", Follows: c.findMember(info["master_host"]).Node,
		IsLinked: info["master_link_status"] == "up", Priority: parseNumber(settings["replica-priority"]),
		Offset: uint64(parseNumber(info["master_repl_offset"])), PID: parseNumber(info["process_id"])}
	hasCertificate := settings["tls-cert-file"] == c.database.IdentityFile(c.database.Replicas.Find(node))
	in.IsOpen = hasCertificate && settings["tls-port"] != "0"
	in.IsRestoring = in.IsOpen && settings["tls-replication"] == "no"
	in.HasLostFiles = node == c.self.Node && replicas.HasLostFiles(c.database.Database, info)
	in.Lags = c.listLags(info, in.Offset)
	return in, nil
}

// listLags reads lines like slave0:ip=10.0.0.2,port=22200,state=online,offset=7,lag=0.
func (c *Client) listLags(info redisinfo.Info, offset uint64) map[string]uint64 {
	lags := make(map[string]uint64)
	for i := range parseNumber(info["connected_slaves"]) {
		fields := redisinfo.Parse(strings.NewReplacer(",", "\n", "=", ":").Replace(info[fmt.Sprint("slave", i)]))
		member := c.findMember(fields["ip"])
		if member.Name != "" {
			lags[member.Name] = offset - min(uint64(parseNumber(fields["offset"])), offset)
		}
	}
	return lags
}

func (c *Client) fetchView(ctx context.Context, node string) (View, error) {
	name := c.database.Replicas.Name
	// During a failover only the second command returns the successor. So the epoch is never newer than the address.
	replies, err := c.sentinels[node].query(ctx, command{"SENTINEL", "MASTER", name}, command{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name},
		command{"SENTINEL", "REPLICAS", name}, command{"SENTINEL", "SENTINELS", name}, command{"INFO"})
	if err != nil {
		return View{}, err
	}
	primary, _ := redis.StringMap(replies[0], nil)
	addr, _ := redis.Strings(replies[1], nil)
	text, _ := redis.String(replies[4], nil)
	if len(addr) == 0 || c.findMember(addr[0]).Node == "" {
		return View{}, fmt.Errorf("the Sentinel on %s names no member as the primary", node)
	}
	info := redisinfo.Parse(text)
	view := View{Primary: c.findMember(addr[0]).Node, Epoch: parseNumber(primary["config-epoch"]), Blocked: map[string]uint16{},
		IsFailingOver: strings.Contains(primary["flags"], "failover_in_progress"), IsTilted: info["sentinel_tilt"] == "1",
		PID: parseNumber(info["process_id"])}
	c.addEntries(&view, append(append(parseEntries(replies[2]), parseEntries(replies[3])...), primary))
	return view, nil
}

// addEntries takes what a Sentinel says of each instance, and of each other Sentinel.
func (c *Client) addEntries(view *View, entries []map[string]string) {
	for _, entry := range entries {
		node := c.findMember(entry["ip"]).Node
		isDown := strings.Contains(entry["flags"], "s_down") || strings.Contains(entry["flags"], "disconnected")
		switch {
		case node == "":
		case isDown:
			view.Blocked[node] = uint16(parseNumber(entry["port"]))
		case node != view.Primary && parseNumber(entry["slave-priority"]) != neverPriority:
			view.Candidates = append(view.Candidates, node)
		}
	}
}

func parseEntries(reply any) (entries []map[string]string) {
	list, _ := redis.Values(reply, nil)
	for _, item := range list {
		entry, _ := redis.StringMap(item, nil)
		entries = append(entries, entry)
	}
	return entries
}

// parseNumber returns 0 for a field that is missing.
func parseNumber(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}
