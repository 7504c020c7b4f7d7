package certs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/caddyserver/certmagic"

	"meshnode/node/portable/api"
)

func TestOnlyImportedCertificatesAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term, root := startNode(t), newRoot(t)
		importCert(t, term, root, "a.test", "www.a.test")
		cert, key := root.issue(nil, "b.test")
		s, names := &storage{vault: &term.vault}, certmagic.StorageKeys
		l, err := new(net.ListenConfig).Listen(t.Context(), "unix", t.TempDir()+"/s")
		if err := errors.Join(err, s.Store(t.Context(), names.SitePrivateKey("ca", "b.test"), []byte(key)),
			s.Store(t.Context(), names.SiteCert("ca", "b.test"), []byte(cert))); err != nil {
			t.Fatal(err)
		}
		server := api.NewServer(api.Options{Routes: term.Routes(), Access: api.Access{Caller: api.SocketCaller}})
		go func() { _ = server.Serve(l) }()
		defer server.Close()
		client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", l.Addr().String())
		})
		defer client.Close()
		for host, want := range map[string]string{
			"b.test": "not imported", "www.a.test": "cert delete a.test", "c.test": "no certificate",
		} {
			if _, err := api.Ask(t.Context(), client, api.OpDeleteCertificate, api.None{}, host); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %q", host, err, want)
			}
		}
		got, err := api.Ask(t.Context(), client, api.OpDeleteCertificate, api.None{}, "A.test")
		if left := secretNames(term); err != nil || len(got.Hosts) != 2 || strings.Contains(left, "a.test") {
			t.Errorf("got %+v, %v, and %s are left", got, err, left)
		}
	})
}
