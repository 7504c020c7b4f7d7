package balancing

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer/sim/traffic"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// With -long, generated sites follow those that look like incidents.
func TestHealthySitesAreServed(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	sites := traffic.ListSuspiciousSites()
	for _, seed := range []uint64{0, 33, 56, 66, 122} {
		if suite.Full() {
			sites = append(sites, traffic.GenerateSite(seed))
		}
	}
	for i, site := range sites {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			servers := min((site.Workers+1)/2, traffic.Servers)
			l := lab.New(t, servers)
			nodes := l.Cluster()
			args := []string{"-n", "web", "-i", fmt.Sprint(site.Workers / servers), "-path", "/", lab.App(t, "traffic.js")}
			if site.IsSticky {
				args = append([]string{"-sticky", "cookie"}, args...)
			}
			nodes[0].Must("start", args...)
			lost := visitSite(t, l, nodes, site)
			finding, _ := findConfined(nodes[0])
			t.Logf("%s: %d of %d requests are lost", site.Name, lost, len(site.Requests))
			if lost > 0 || finding.Code != "" {
				t.Errorf("want no loss and no finding; %s", finding.What)
			}
		})
	}
}

// visitSite sends each request on schedule, from its client's own address and with its cookies.
func visitSite(t *testing.T, l *lab.Lab, nodes []*lab.Node, site traffic.Site) int64 {
	clients, addresses := make(map[int]*http.Client), make(map[string]bool)
	for _, r := range site.Requests {
		from := fmt.Sprint("198.51.100.", 1+r.Client%40)
		if !addresses[from] {
			addresses[from] = true
			l.AddClientIP(from)
		}
		jar, _ := cookiejar.New(nil) // it never fails
		clients[r.Client] = &http.Client{Jar: jar, Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return l.DialAs(ctx, from, nodes[r.Ingress%len(nodes)].Host, "80")
			}}}
	}
	var all sync.WaitGroup
	var lost atomic.Int64
	begun := time.Now()
	for _, r := range site.Requests {
		time.Sleep(time.Until(begun.Add(r.At))) // keep the schedule, however slow the responses are
		all.Go(func() {
			err := sendRequest(t.Context(), clients[r.Client], r)
			if err != nil && lost.Add(1) <= 5 {
				t.Logf("%s at %s: %v", r.Path, r.At, err)
			}
		})
	}
	all.Wait()
	for _, c := range clients {
		c.CloseIdleConnections()
	}
	return lost.Load()
}

func sendRequest(ctx context.Context, c *http.Client, r traffic.Request) error {
	ctx, cancel := context.WithTimeout(ctx, traffic.SitePatience+r.Wait+r.Upload)
	defer cancel()
	var body io.Reader
	if r.Upload > 0 {
		reader, writer := io.Pipe()
		body = reader
		time.AfterFunc(r.Upload, func() { writer.Close() })
	}
	method, _ := r.Line()
	request, err := http.NewRequestWithContext(ctx, method, "http://shop.test"+r.FormatURL(""), body)
	if err != nil {
		return err
	}
	response, err := c.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	_, _ = io.Copy(io.Discard, response.Body) // a stream lasts longer than its visitor stays
	return nil
}
