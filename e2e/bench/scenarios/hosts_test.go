package scenarios

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	hostsCA     = "https://ca.test:14000/dir"
	hostsIssuer = "ca.test:14000-dir" // its name in the secrets
)

// hostsSite is a cluster of one server whose site has added hosts, each with its own certificate.
type hostsSite struct {
	b     *testing.B
	lab   *lab.Lab
	node  *lab.Node
	hosts []string
	turn  int
}

// BenchmarkHosts reports a node's memory and start by the number of certificates. It then compares the node's CPU time for a request and
// for a handshake at 10,000 hosts with that at one host, in alternating turns.
func BenchmarkHosts(b *testing.B) {
	lab.NeedNode(b)
	l := lab.New(b, 2)
	if !l.Spaces() {
		b.Skip("needs root")
	}
	caFile := serveDirectory(b, l)
	one, many := startHostsSite(b, l, 1, caFile), startHostsSite(b, l, 2, caFile)
	one.growTo(1)
	one.reportStart()
	for _, count := range []int{1000, 10_000} {
		many.growTo(count)
		many.reportStart()
	}
	compareCost(b, "request", one, many, (*hostsSite).sendRequests)
	compareCost(b, "handshake", one, many, (*hostsSite).shakeHands)
	b.Logf("memory after the load: %d MiB with one host, %d MiB with all", one.node.Usage().PSS>>20, many.node.Usage().PSS>>20)
	var took []time.Duration
	for i := range 10 {
		begun := time.Now()
		many.node.Must("host", "add", "shop", fmt.Sprintf("new%d.test", i))
		took = append(took, time.Since(begun).Round(time.Millisecond))
	}
	slices.Sort(took)
	b.Logf("host add at %d hosts: median %s, at most %s", len(many.hosts), took[len(took)/2], took[len(took)-1])
}

// serveDirectory is a CA without advice on renewals, which is all that a leader with new certificates asks for. It returns its certificate.
func serveDirectory(b *testing.B, l *lab.Lab) (certFile string) {
	dir := b.TempDir()
	lab.SelfSigned(b, dir, "ca.test")
	var listener net.Listener
	err := l.Inside(func() (err error) {
		listener, err = net.Listen("tcp", l.ClientIP()+":14000")
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"newNonce":%q,"newOrder":%[1]q}`, hostsCA)
	})}
	certFile = filepath.Join(dir, "cert.pem")
	go func() { _ = server.ServeTLS(listener, certFile, filepath.Join(dir, "key.pem")) }() // it ends with Close
	b.Cleanup(func() { server.Close() })
	return certFile
}

func startHostsSite(b *testing.B, l *lab.Lab, server int, caFile string) *hostsSite {
	s := &hostsSite{b: b, lab: l, node: l.Host(server).Prepare()}
	s.node.NameServer("127.0.0.1") // nothing answers there
	hostsFile := filepath.Join(filepath.Dir(s.node.ResolvConf()), "hosts")
	s.check(os.WriteFile(hostsFile, []byte("127.0.0.1 localhost\n"+l.ClientIP()+" ca.test\n"), 0o644))
	s.node.Env = []string{"SSL_CERT_FILE=" + caFile}
	s.node.Restart()
	s.node.Voters(30*time.Second, 1, 1)
	dir := b.TempDir()
	lab.SelfSigned(b, dir, "shop.test")
	s.node.Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	s.node.Must("set", "acme_ca="+hostsCA)
	s.node.Must("start", "-n", "shop", "-i", "1", "-host", "shop.test", lab.App(b, "plain.js"))
	return s
}

func (s *hostsSite) check(err error) {
	s.b.Helper()
	if err != nil {
		s.b.Fatal(err)
	}
}

// growTo stores certificates as a restore does, which is faster than any CA, and adds their hosts.
func (s *hostsSite) growTo(count int) {
	var hosts []string
	for i := len(s.hosts); i < count; i++ {
		hosts = append(hosts, fmt.Sprintf("www.customer%d.test", i))
	}
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(s.node.Dir, "meshnode.sock"))
	})
	defer client.Close()
	for batch := range slices.Chunk(hosts, spec.MaxHostsPerChange) {
		s.node.Must("host", append([]string{"add", "shop"}, batch...)...)
	}
	var wg sync.WaitGroup
	for part := range slices.Chunk(hosts, len(hosts)/32+1) {
		records := api.RestoredRecords{Secrets: s.makeCertificates(part)}
		wg.Go(func() {
			_, err := api.Ask(s.b.Context(), client, api.OpRestoreRecords, records)
			if err != nil {
				s.b.Error(err)
			}
		})
	}
	wg.Wait()
	s.hosts = append(s.hosts, hosts...)
}

// makeCertificates returns secrets in the form of node/traffic/dataplane/certs. A leaf has about 900 bytes, as one with timestamps of CT
// logs has.
func (s *hostsSite) makeCertificates(hosts []string) map[string]spec.Secret {
	clusterKey, err := peerport.ParseKey(s.lab.Key)
	s.check(err)
	keys, secrets := join.NewKeyring(clusterKey), make(map[string]spec.Secret)
	seal := func(name, text string) {
		secrets[spec.HostSecretPrefix+name] = spec.Secret{Text: keys.SealShared(spec.HostSecretPrefix+name, text), Time: time.Now().Unix()}
	}
	chainID := (rand.Text() + rand.Text())[:32]
	for _, host := range hosts {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		s.check(err)
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: host}, DNSNames: []string{host},
			NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 0, 90),
			ExtraExtensions: []pkix.Extension{{Id: []int{2, 999}, Value: make([]byte, 540)}}}
		leaf, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		s.check(err)
		keyDER, err := x509.MarshalPKCS8PrivateKey(key)
		s.check(err)
		if host == hosts[0] { // it stands in for an issuer's certificate
			seal("chains/"+chainID, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf})))
		}
		seal("certificates/"+hostsIssuer+"/"+host, chainID+string(keyDER)+string(leaf))
	}
	return secrets
}

// reportStart measures the time from the start of the process to the first handshake for the last host.
func (s *hostsSite) reportStart() {
	s.check(s.node.Stop(time.Minute))
	begun := time.Now()
	s.node.Restart()
	for {
		conn, err := s.connect(s.hosts[len(s.hosts)-1])
		if err == nil {
			conn.Close()
			break
		}
		if time.Since(begun) > time.Minute {
			s.b.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	took := time.Since(begun)
	lab.Eventually(s.b, time.Minute, func() error { // a change waits until the node has replayed its log
		if r := s.node.Run("set", "acme_ca="+hostsCA); r.Code != 0 {
			return errors.New(r.Err)
		}
		return nil
	})
	tookChange := time.Since(begun)
	if strings.Contains(s.node.Output(), "the CA is not issuing") {
		s.b.Fatal("the node does not take the certificates for those of its CA")
	}
	s.awaitQuiet()
	s.b.Logf("%d certificates: first handshake after %.2f s, first change after %.1f s, %d MiB", len(s.hosts), took.Seconds(),
		tookChange.Seconds(), s.node.Usage().PSS>>20)
}

// awaitQuiet waits until the worker serves, and the node has finished its start.
func (s *hostsSite) awaitQuiet() {
	const window = 500 * time.Millisecond
	lab.Eventually(s.b, time.Minute, func() error {
		before := s.node.CPU()
		time.Sleep(window)
		if used := s.node.CPU() - before; used > window/20 {
			return fmt.Errorf("the node has used %s in %s", used, window)
		}
		_, err := s.sendRequests()
		return err
	})
}

// nextHost goes through all hosts in large steps, so that no cache of the processor helps.
func (s *hostsSite) nextHost() string {
	s.turn++
	return s.hosts[s.turn*7919%len(s.hosts)]
}

func (s *hostsSite) connect(host string) (*tls.Conn, error) {
	raw, err := s.lab.Dial(s.node.IP+":443", time.Now().Add(10*time.Second))
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, &tls.Config{ServerName: host, InsecureSkipVerify: true}) // the name is checked below
	err = conn.HandshakeContext(s.b.Context())
	if err == nil {
		err = conn.ConnectionState().PeerCertificates[0].VerifyHostname(host)
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

func (s *hostsSite) shakeHands() (int, error) {
	const count = 50
	for range count {
		conn, err := s.connect(s.nextHost())
		if err != nil {
			return 0, err
		}
		conn.Close()
	}
	return count, nil
}

func (s *hostsSite) sendRequests() (int, error) {
	const count = 300
	conn, err := s.connect(s.nextHost())
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	reader := bufio.NewReader(conn)
	for range count {
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", s.nextHost())
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			return 0, fmt.Errorf("status %d: %w", response.StatusCode, err)
		}
	}
	return count, nil
}

// compareCost counts all CPU time of both nodes from the first turn to the last, so their garbage collection and other tasks are included.
func compareCost(b *testing.B, what string, one, many *hostsSite, turn func(*hostsSite) (int, error)) {
	const length = 15 * time.Second
	sites := []*hostsSite{one, many}
	oneBefore, manyBefore := one.node.CPU(), many.node.CPU()
	total := 0
	for begun := time.Now(); time.Since(begun) < length; slices.Reverse(sites) {
		for _, s := range sites {
			count, err := turn(s)
			s.check(err)
			total += count
		}
	}
	each := time.Duration(total / len(sites))
	oneCost, manyCost := (one.node.CPU()-oneBefore)/each, (many.node.CPU()-manyBefore)/each
	b.Logf("%s: %s with one host, %s with %d", what, oneCost, manyCost, len(many.hosts))
	b.ReportMetric(float64(manyCost)/float64(oneCost), what+"-ratio")
}
