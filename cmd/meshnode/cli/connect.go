package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/local"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// target holds the flags by which a verb finds its node, and how it prints.
type target struct {
	addr           string
	cert           string
	context        string
	dataDir        string
	json           bool
	needsOneServer bool
	likePM2        bool   // with PM2's fields too
	passed         string // the context in use, where a node of this machine comes before it
}

// declareTarget adds the flags that every verb has that talks to a node.
func declareTarget(fs *flag.FlagSet) *target {
	t := &target{}
	t.declare(fs)
	fs.StringVar(&t.dataDir, "data-dir", "", "`dir` data folder of the node to talk to (or MESHNODE_DATA_DIR)")
	return t
}

// declare adds those that are not also flags of the node.
func (t *target) declare(fs *flag.FlagSet) {
	fs.BoolVar(&t.json, "json", false, "print JSON, for scripts")
	fs.StringVar(&t.addr, "addr", "", "`addr` the node's socket, or a server's host[:port] with -cert (or MESHNODE_ADDR)")
	fs.StringVar(&t.cert, "cert", "", "`file` certificate for a remote server, from operator create (or MESHNODE_CERT)")
	fs.StringVar(&t.context, "context", "", "`name` cluster to talk to, saved by meshnode context add (or MESHNODE_CONTEXT)")
}

// socket returns the path of the node's socket: what -addr names, else the one in the data folder. Where neither is
// given and the user has no node, it is the one of root's node, if there is one.
func (t *target) socket(c *console) string {
	if addr := cmp.Or(t.addr, c.getenv("ADDR")); addr != "" {
		return c.path(strings.TrimPrefix(addr, "unix:"))
	}
	if dir := cmp.Or(t.dataDir, c.getenv("DATA_DIR")); dir != "" {
		return filepath.Join(c.path(dir), config.SocketName)
	}
	own, root := filepath.Join(c.places.userDir, config.SocketName), filepath.Join(c.places.rootDir, config.SocketName)
	if !stat.MayExist(own) && stat.MayExist(root) {
		return root
	}
	return own
}

// remote returns the address of the server that -addr names, host:port; "" where it names a socket. What has a slash in it, or neither a port
// nor a certificate beside it, is a path.
func (t *target) remote(c *console) string {
	addr := cmp.Or(t.addr, c.getenv("ADDR"))
	if addr == "" || strings.HasPrefix(addr, "unix:") || strings.Contains(addr, "/") {
		return ""
	}
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return addr
	}
	if cmp.Or(t.cert, c.getenv("CERT")) == "" {
		return ""
	}
	return net.JoinHostPort(strings.Trim(addr, "[]"), config.PeerPort)
}

// client returns a client of the node; the caller closes it.
func (t *target) client(c *console) (*api.Client, error) {
	if by, err := t.resolveContext(c); err != nil {
		return nil, err
	} else if by != nil {
		return by.newClient(c)
	}
	if addr := t.remote(c); addr != "" {
		return t.remoteClient(c, addr)
	}
	if t.cert != "" {
		return nil, usagef("-cert is for another server; name it: -addr web-1:%s", config.PeerPort)
	}
	path := t.socket(c)
	if !local.HasNode && t.addr+t.dataDir+c.getenv("ADDR")+c.getenv("DATA_DIR")+t.passed == "" && !stat.MayExist(path) {
		return nil, errors.New("no context is in use, and this program has no node; set up a server: meshnode server add root@web-1; " +
			"or name a cluster: meshnode context add prod ssh://root@web-1")
	}
	client := api.NewClient(c.places.dial(path, t.passed))
	if t.passed != "" {
		client.BeforeChange(sync.OnceFunc(func() { c.say("using this server's cluster; for the other one: -context %s", t.passed) }))
	}
	return client, nil
}

func isCertificateText(value string) bool { return strings.Contains(value, "-----BEGIN ") }

// readOperatorCertificate also takes the text of the file, which is how an app gets a secret. source names it without showing its key.
func readOperatorCertificate(c *console, fileOrText string) (bundle []byte, source string, err error) {
	if isCertificateText(fileOrText) {
		return []byte(fileOrText), "the certificate's text", nil
	}
	bundle, err = os.ReadFile(c.path(fileOrText))
	if err != nil {
		return nil, "", fmt.Errorf("read the certificate: %w", err)
	}
	return bundle, fileOrText, nil
}

// remoteClient returns a client of another server's node.
func (t *target) remoteClient(c *console, addr string) (*api.Client, error) {
	cert := cmp.Or(t.cert, c.getenv("CERT"))
	if cert == "" {
		return nil, usagef("%s requires a certificate; run meshnode operator create there, and pass the file with -cert", addr)
	}
	bundle, source, err := readOperatorCertificate(c, cert)
	if err != nil {
		return nil, err
	}
	dial, err := connect.DialWithCertificate(bundle, addr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if err != nil {
			return nil, &connect.DialError{Remote: true, Path: addr, Err: err}
		}
		return conn, nil
	})
	client.Remote = true
	return client, nil
}

// with runs what a verb does with its node.
func (t *target) with(c *console, do func(client *api.Client) error) error {
	client, err := t.client(c)
	if err != nil {
		return err
	}
	defer client.Close()
	return connect.UnwrapDialError(do(client))
}

// getenv returns the variable MESHNODE_<name>.
func (c *console) getenv(name string) string {
	for i := len(c.environ) - 1; i >= 0; i-- {
		if v, ok := strings.CutPrefix(c.environ[i], config.EnvPrefix+name+"="); ok {
			return v
		}
	}
	return ""
}
