package replicas

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/config/certfile"
)

const (
	queryTimeout  = 3 * time.Second
	changeTimeout = time.Minute
	maxResponse   = 1 << 20
)

// Client calls the members of one replica set. It keeps no connection.
type Client struct {
	self api.ReplicaMember
	http *http.Client
}

// NewClient returns a client for use on the node of a member.
func NewClient(set api.ReplicaSet, node string) (*Client, error) {
	dial, err := NewDialer(set)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DialTLSContext: dial, DisableKeepAlives: true}
	return &Client{self: set.Find(node), http: &http.Client{Transport: transport}}, nil
}

// NewDialer returns a dialer for TLS, with a new certificate that the set's members admit.
func NewDialer(set api.ReplicaSet) (certfile.DialFunc, error) {
	identity, root, err := IssueCertificate(set.Authority)
	if err != nil {
		return nil, err
	}
	return certfile.NewDialer(identity, root, queryTimeout)
}

// FindLocalAddresses returns where this server's member listens, and where it reaches itself. Behind NAT, no interface has its address.
func FindLocalAddresses(self api.ReplicaMember) (listen, dial netip.Addr) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: self.IP.AsSlice()})
	switch {
	case err == nil && conn.Close() == nil:
		return self.IP, self.IP
	case self.IP.Is4():
		return netip.IPv4Unspecified(), netip.MustParseAddr("127.0.0.1")
	}
	return netip.IPv6Unspecified(), netip.IPv6Loopback()
}

func (c *Client) formatURL(m api.ReplicaMember, port uint16, path string) string {
	if m == c.self {
		_, m.IP = FindLocalAddresses(m)
	}
	return "https://" + m.Addr(port) + path
}

func (c *Client) call(ctx context.Context, method, url string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	timeout := changeTimeout
	if method == http.MethodGet {
		timeout, body = queryTimeout, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxResponse)) // Patroni may close without ending TLS; cut JSON fails below
	switch {
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %.200q", url, text)
	case out == nil:
		return nil
	}
	return json.Unmarshal(text, out)
}
