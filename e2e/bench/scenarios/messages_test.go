package scenarios

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/bench/front"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/crowd"
)

var (
	socketCount   = flag.Int("sockets", 15000, "how many WebSockets BenchmarkMessages opens")
	messageRate   = flag.Int("message-rate", 5000, "how many messages they send each second, in all")
	messageRounds = flag.Int("message-rounds", 3, "how often each contender is measured")
)

// lane is one instance of a contender with its own worker. There are several if one process may not open enough files.
type lane struct {
	entry, host string
	pids        []int // of the proxy
}

// messageCost is what a contender needs.
type messageCost struct {
	cpu    time.Duration // for a message and its answer
	memory int           // bytes for a connection
}

type messageBed struct {
	*testbed
	b     *testing.B
	roots *x509.CertPool
	hosts []string
}

// BenchmarkMessages measures the proxy's CPU time for a message and its answer over TLS, and its private memory for a WebSocket.
func BenchmarkMessages(b *testing.B) {
	needPrograms(b, "node", "nginx", "haproxy")
	contenders := []struct {
		name  string
		start func(messageBed) []lane
	}{
		{"meshnode", func(m messageBed) []lane { return m.startMeshnode(false) }},
		{"NGINX", messageBed.startNGINX},
		{"forwarded", func(m messageBed) []lane { return m.startMeshnode(true) }},
		{"HAProxy", messageBed.startHAProxy},
	}
	times, memory := make(map[string][]time.Duration), make(map[string][]int)
	for round := range *messageRounds {
		for _, c := range contenders {
			b.Run(fmt.Sprint(c.name, "-", round+1), func(b *testing.B) { // a repeated name would put a # into the paths of HAProxy's file
				m := newMessageBed(b)
				cost := m.measure(c.start(m))
				times[c.name], memory[c.name] = append(times[c.name], cost.cpu), append(memory[c.name], cost.memory)
			})
		}
	}
	fmt.Println("\n| | CPU time for a message, by round | bytes for a connection |")
	for _, c := range contenders {
		fmt.Printf("| %s | %v | %v |\n", c.name, times[c.name], memory[c.name])
	}
}

func newMessageBed(b *testing.B) messageBed {
	perLane := front.MaxConns() * 2 / 3
	m := messageBed{testbed: &testbed{dir: lab.AppDir(b)}, b: b}
	for i := range (*socketCount + perLane - 1) / perLane {
		m.hosts = append(m.hosts, fmt.Sprintf("lane%d.test", i))
	}
	m.lab, m.roots = lab.New(b, len(m.hosts)), lab.SelfSigned(b, m.dir, m.hosts...)
	return m
}

func (m messageBed) startMeshnode(forwards bool) (lanes []lane) {
	for i := 0; forwards && i < len(m.hosts); i++ {
		m.lab.AddHost()
	}
	nodes := m.lab.Cluster()
	nodes[0].Must("cert", "import", filepath.Join(m.dir, "cert.pem"), filepath.Join(m.dir, "key.pem"))
	for i, host := range m.hosts {
		n := nodes[i]
		n.Must("start", "-n", fmt.Sprint("lane", i), "-i", "1", "-on-node", n.Name, "-host", host, "-tls", "manual",
			"-env", fmt.Sprint("APP_PORT=", workerPort+i), lab.App(m.b, "live.js"))
		l := lane{entry: n.IP + ":443", host: host, pids: []int{n.PID(), n.Inner()}}
		if forwards {
			door := nodes[len(m.hosts)+i]
			l.entry, l.pids = door.IP+":443", append(l.pids, door.PID(), door.Inner())
		}
		lanes = append(lanes, l)
	}
	return lanes
}

func (m messageBed) startNGINX() []lane {
	return m.startProxies(func(i int) []string {
		config := fmt.Sprintf(`daemon off; pid %[1]s/nginx%[2]d.pid; error_log /dev/null;
worker_processes %[3]d; worker_rlimit_nofile %[4]d;
events { worker_connections %[4]d; }
http { access_log off; server { listen 443 ssl reuseport; ssl_protocols TLSv1.3;
  ssl_certificate %[1]s/cert.pem; ssl_certificate_key %[1]s/key.pem;
  location / { proxy_pass http://127.0.0.1:%[5]d; proxy_http_version 1.1; proxy_read_timeout 1h;
    proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade; } } }`,
			m.dir, i, runtime.NumCPU(), 2*front.MaxConns(), workerPort)
		return []string{"nginx", "-e", "stderr", "-c", m.write(m.b, fmt.Sprint("nginx", i), config)}
	})
}

func (m messageBed) startHAProxy() []lane {
	err := os.Link(filepath.Join(m.dir, "key.pem"), filepath.Join(m.dir, "cert.pem.key"))
	if err != nil {
		m.b.Fatal(err)
	}
	config := m.write(m.b, "haproxy.cfg",
		fmt.Sprintf("global\n maxconn %d\ndefaults\n mode http\n timeout connect 5s\n timeout client 1h\n"+
			" timeout server 1h\nlisten shop\n bind :443 ssl crt %s/cert.pem\n server worker 127.0.0.1:%d\n", front.MaxConns(), m.dir,
			workerPort))
	return m.startProxies(func(int) []string { return []string{"haproxy", "-f", config} })
}

func (m messageBed) startProxies(findCommand func(lane int) []string) (lanes []lane) {
	for i, host := range m.hosts {
		h := m.lab.Host(i + 1)
		start(m.b, h, "env", fmt.Sprint("APP_PORT=", workerPort), "node", lab.App(m.b, "live.js"))
		proxy := start(m.b, h, findCommand(i)...).Process.Pid
		l := lane{entry: h.IP + ":443", host: host}
		m.awaitLane(l)
		l.pids = append(contender.Descendants(proxy), proxy)
		lanes = append(lanes, l)
	}
	return lanes
}

func (m messageBed) awaitLane(l lane) {
	lab.Eventually(m.b, time.Minute, func() error {
		socket, err := m.openSocket(l)
		if err == nil {
			socket.Close()
		}
		return err
	})
}

func (m messageBed) openSocket(l lane) (*crowd.Socket, error) {
	conn, err := m.lab.Dial(l.entry, time.Now().Add(20*time.Second))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: m.roots, ServerName: l.host, CurvePreferences: []tls.CurveID{tls.X25519}}
	return crowd.Upgrade(tls.Client(conn, config), l.host)
}

func (m messageBed) measure(lanes []lane) messageCost {
	var pids []int
	for _, l := range lanes {
		m.awaitLane(l)
		pids = append(pids, l.pids...)
	}
	memoryBefore := m.readMemory(pids)
	sockets := m.openSockets(lanes)
	m.exchangeMessages(sockets, len(sockets)) // a first message allocates buffers
	count, cpuBefore := int(length.Seconds())**messageRate, m.lab.ReadCPU(pids...)
	m.exchangeMessages(sockets, count)
	return messageCost{(m.lab.ReadCPU(pids...) - cpuBefore) / time.Duration(count), (m.readMemory(pids) - memoryBefore) / len(sockets)}
}

func (m messageBed) openSockets(lanes []lane) []*crowd.Socket {
	const parallel = 8
	sockets, errs := make([]*crowd.Socket, *socketCount), make([]error, parallel)
	var all sync.WaitGroup
	for first := range parallel {
		all.Go(func() {
			for i := first; i < len(sockets) && errs[first] == nil; i += parallel {
				sockets[i], errs[first] = m.openSocket(lanes[i%len(lanes)])
			}
		})
	}
	all.Wait()
	m.b.Cleanup(func() {
		for _, s := range slices.DeleteFunc(sockets, func(s *crowd.Socket) bool { return s == nil }) {
			s.Close()
		}
	})
	for _, err := range errs {
		if err != nil {
			m.b.Fatal(err)
		}
	}
	return sockets
}

// exchangeMessages sends on each socket in turn, at an even pace, and reads the answers.
func (m messageBed) exchangeMessages(sockets []*crowd.Socket, count int) {
	sent := make(chan *crowd.Socket, count)
	go func() {
		defer close(sent)
		begun := time.Now()
		for i := range count {
			// Keep the schedule, however slow the answers are.
			time.Sleep(time.Until(begun.Add(time.Duration(i) * time.Second / time.Duration(*messageRate))))
			_ = sockets[i%len(sockets)].Send() // an error recurs in Receive
			sent <- sockets[i%len(sockets)]
		}
	}()
	for socket := range sent {
		_, err := socket.Receive()
		if err != nil {
			m.b.Fatal(err)
		}
	}
}

func (m messageBed) readMemory(pids []int) (bytes int) {
	line := regexp.MustCompile(`RssAnon:\s*(\d+) kB`)
	for _, pid := range pids {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			m.b.Fatal(err)
		}
		kilobytes, _ := strconv.Atoi(string(line.FindSubmatch(status)[1])) // it is digits
		bytes += kilobytes << 10
	}
	return bytes
}
