package front

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/lab/installed"
)

// doorName is the node that runs no workers.
const doorName = "door"

// onTheWay times as many connections as a server serves at once may be given to it, as the manual advises: one counts from when it is sent there.
const onTheWay = 2

// Mesh is a cluster of meshnode on loopback addresses. Its servers are workers.
type Mesh struct {
	Subnet int // Subnet is the third number of its addresses, so that two clusters can run side by side.

	bin    string
	dir    string
	policy string
	http   bool // each request is placed for itself
	alone  bool // the node that clients come by runs the servers too
	secure bool // clients speak TLS with it
	edge   bool // it writes a log, and limits clients

	nodes   []*node
	key     string
	started []string // what the app was started with
}

// node is one node of the cluster.
type node struct {
	*process
	name string
	ip   string
	data string
}

// Open implements Front.
func (m *Mesh) Open(ctx context.Context, s Service) error {
	out, err := exec.CommandContext(ctx, m.bin, "keygen").Output()
	if err != nil {
		return fmt.Errorf("meshnode keygen: %w", err)
	}
	m.key = strings.TrimSpace(string(out))
	if s.Door && !m.alone {
		if err := m.add(doorName, 1, "-no-workers"); err != nil {
			return err
		}
	}
	for i := range s.Nodes {
		if err := m.add(fmt.Sprintf("s%d", i+1), i+2); err != nil {
			return err
		}
	}
	if err := m.whole(ctx); err != nil {
		return err
	}
	if m.secure {
		if err := m.certified(ctx); err != nil {
			return err
		}
	}
	if err := m.start(ctx, s); err != nil {
		return err
	}
	for _, n := range m.nodes {
		if err := answers(ctx, m.door(n), n.process); err != nil {
			return err
		}
	}
	return nil
}

// start hands the service to the cluster.
func (m *Mesh) start(ctx context.Context, s Service) error {
	args := []string{"-n", "web", "-i", strconv.Itoa(s.Servers / s.Nodes)}
	if !s.Node {
		args = append(args, "-mode", "port", "-port", strconv.Itoa(doorPort))
	}
	if m.http {
		args = append(args, "-protocol", "http")
	}
	if m.secure {
		args = append(args, "-host", m.nodes[0].ip, "-tls", "manual")
	}
	if m.edge {
		args = append(args, "-access-log", "-rate-limit", strconv.Itoa(limitEach)+"/s")
	}
	args = append(args, s.Site.listFlags()...)
	env := maps.Clone(s.Env)
	if env == nil {
		env = make(map[string]string)
	}
	env["APP_PORT"] = strconv.Itoa(doorPort)
	for _, k := range slices.Sorted(maps.Keys(env)) {
		args = append(args, "-env", k+"="+env[k])
	}
	if s.Slots > 0 {
		args = append(args, "-concurrency", strconv.Itoa(s.Slots), "-max-connections", strconv.Itoa(s.Slots*onTheWay))
	}
	if m.policy != "" {
		args = append(args, "-policy", strings.ReplaceAll(m.policy, " ", "_"))
	}
	args = append(args, s.Command[0])
	if more := s.Command[1:]; len(more) > 0 {
		args = append(append(args, "--"), more...)
	}
	m.started = args
	_, err := m.verb(ctx, "start", args...)
	return err
}

func (s *Site) listFlags() []string {
	if s == nil {
		return nil
	}
	flags := []string{"-root", s.Root, "-compress", "-redirect", "/old/*=/new/*"}
	if s.Password != "" {
		flags = append(flags, "-basic-auth", s.Password)
	}
	return flags
}

// Change changes the app by flags, while it runs.
func (m *Mesh) Change(ctx context.Context, flags ...string) error {
	_, err := m.verb(ctx, "start", slices.Concat([]string{"-replace"}, flags, m.started)...)
	return err
}

// certified gives the cluster a certificate for the first node's address, and a port for TLS.
func (m *Mesh) certified(ctx context.Context) error {
	if err := writeCerts(m.dir); err != nil {
		return err
	}
	file := filepath.Join(m.dir, serverFile)
	if _, err := m.verb(ctx, "cert", "import", file, file); err != nil {
		return err
	}
	_, err := m.verb(ctx, "set", fmt.Sprintf("https_port=%d", securePort), fmt.Sprintf("http_port=%d", securePort+1))
	return err
}

// add starts one more node, at 127.0.<Subnet>.<place>.
func (m *Mesh) add(name string, place int, flags ...string) error {
	n := &node{name: name, ip: fmt.Sprintf("127.0.%d.%d", m.Subnet, place), data: filepath.Join(m.dir, name)}
	join := n.ip
	if len(m.nodes) > 0 {
		join = m.nodes[0].ip
	}
	args := append([]string{m.bin, "-node", name, "-data-dir", n.data, "-http", "off", "-bind", n.ip + ":7946", "-app-bind", n.ip, "-join", join + ":7946"}, flags...)
	args, err := installed.WrapCommand(args, n.data)
	if err != nil {
		return err
	}
	if n.process, err = launch(m.dir, name, contender.Environ("MESHNODE_KEY="+m.key), args...); err != nil {
		return err
	}
	m.nodes = append(m.nodes, n)
	return nil
}

// whole waits until every node is in, and the configuration can be changed.
func (m *Mesh) whole(ctx context.Context) error {
	for end := time.Now().Add(30 * time.Second); ; {
		raw, err := m.verb(ctx, "status", "-json")
		var s struct {
			Leader  string `json:"leader"`
			Quorum  bool   `json:"quorum"`
			Members []struct {
				Status string `json:"status"`
				Role   string `json:"role"`
			} `json:"members"`
		}
		if err == nil {
			err = json.Unmarshal([]byte(raw), &s)
		}
		in := 0
		for _, x := range s.Members {
			if x.Status == "alive" && x.Role != "" {
				in++
			}
		}
		if err == nil && s.Quorum && s.Leader != "" && in == len(m.nodes) {
			return nil
		}
		if time.Now().After(end) {
			return errors.Join(err, fmt.Errorf("the nodes did not become one cluster: %s", contender.Last(raw, 600)))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// verb runs a verb at the first node.
func (m *Mesh) verb(ctx context.Context, verb string, args ...string) (string, error) {
	c := exec.CommandContext(ctx, m.bin, append([]string{verb}, args...)...)
	c.Env = contender.Environ("MESHNODE_DATA_DIR=" + m.nodes[0].data)
	out, err := c.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("meshnode %s: %w: %s", verb, err, contender.Last(string(out), 600))
	}
	return string(out), nil
}

// own are the node's own processes: those that run meshnode.
func (n *node) own(bin string) []int {
	var out []int
	for _, pid := range n.pids() {
		if contender.Executable(pid) == bin {
			out = append(out, pid)
		}
	}
	return out
}

// Secure implements Front.
func (m *Mesh) Secure() bool { return m.secure }

func (m *Mesh) door(n *node) string {
	port := doorPort
	if m.secure {
		port = securePort
	}
	return n.ip + ":" + strconv.Itoa(port)
}

// Doors implements Front.
func (m *Mesh) Doors() []string {
	var out []string
	for _, n := range m.nodes {
		out = append(out, m.door(n))
	}
	return out
}

// Processes implements Front. The first node is the one that clients come by.
func (m *Mesh) Processes() Processes {
	p := Processes{Own: m.nodes[0].own(m.bin)}
	for i, n := range m.nodes {
		if i > 0 {
			p.Back = append(p.Back, n.own(m.bin)...)
		}
		if n.name != doorName {
			p.Servers = append(p.Servers, n.pids())
		}
	}
	return p
}

// Version implements Front.
func (m *Mesh) Version(ctx context.Context) (string, error) { return firstLine(ctx, m.bin, "version") }

// Close implements Front.
func (m *Mesh) Close() error {
	for _, n := range m.nodes {
		n.end()
	}
	return nil
}
