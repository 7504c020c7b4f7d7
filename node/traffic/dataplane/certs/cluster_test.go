package certs

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// startNode runs the TLS terminator of a new one-server cluster.
func startNode(t *testing.T) *Terminator {
	t.Helper()
	st, err := clustertest.Open(t.Context(), t.TempDir(), "a-1")
	if err != nil {
		t.Fatal(err)
	}
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	term := startPeer(t,
		New(Options{Cluster: &cluster.View{Node: "a", ID: "a-1", Store: st, Logger: hclog.NewNullLogger()}, Keys: join.NewKeyring(key)}))
	t.Cleanup(func() { st.Close() })
	return term
}

// startPeer runs another terminator on the same configuration as first, to simulate another server.
func startPeer(t *testing.T, first *Terminator) *Terminator {
	t.Helper()
	term := New(Options{Cluster: first.vault.cluster, Keys: first.vault.keys,
		Logger: hclog.New(&hclog.LoggerOptions{Output: t.Output(), Level: hclog.Debug})})
	ctx, cancel := context.WithCancel(context.Background())
	var wait sync.WaitGroup
	wait.Go(func() { term.Run(ctx) })
	t.Cleanup(func() { cancel(); wait.Wait() })
	return term
}

func importCert(t *testing.T, term *Terminator, ca *testCA, hosts ...string) {
	t.Helper()
	cert, key := ca.issue(nil, hosts...)
	if _, err := term.importCert(t.Context(), api.Request{}, api.CertificateRequest{Certificate: cert, Key: key}); err != nil {
		t.Fatal(err)
	}
}

func TestImportedCertificateIsServedEverywhere(t *testing.T) {
	synctest.Test(t, importedIsServedEverywhere)
}

func importedIsServedEverywhere(t *testing.T) {
	a, root, next := startNode(t), newRoot(t), newRoot(t)
	b := startPeer(t, a)
	importCert(t, a, root, "shop.example.com", "example.com")
	synctest.Wait()
	first := b.table.Load().findCert("example.com", nil)
	if first == nil || first != b.table.Load().findCert("shop.example.com", nil) {
		t.Fatal("the other server does not have it")
	}
	importCert(t, b, next, "example.com") // newer, and stored under another name
	synctest.Wait()
	if a.table.Load().findCert("example.com", nil).pemText == first.pemText {
		t.Error("the older certificate is served")
	}
	if a.table.Load().findCert("shop.example.com", nil).pemText != first.pemText {
		t.Error("the first certificate is gone, though it has a host that the second has not")
	}
	for name, s := range a.vault.cluster.State().Secrets {
		if strings.Contains(fmt.Sprint(s), "BEGIN") || !strings.HasPrefix(name, spec.ImportedPrefix) {
			t.Errorf("%s is kept as %s", name, s.Text)
		}
	}
}

func TestCertificatesAreThereBeforeTheFirstClient(t *testing.T) {
	a := startNode(t)
	importCert(t, a, newRoot(t), "shop.example.com")
	started := New(Options{Cluster: a.vault.cluster, Keys: a.vault.keys, Logger: a.log})
	if started.Load(); started.table.Load().findCert("shop.example.com", nil) == nil {
		t.Error("a server that was started refuses the clients of the first moment")
	}
}

// A server that starts with a new cluster key and an older configuration loads the secrets once they are resealed.
func TestAnotherClusterKey(t *testing.T) {
	a := startNode(t)
	importCert(t, a, newRoot(t), "shop.example.com")
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.vault.putSecret(t.Context(), ticketsSecret, keyText("a"), fsm.Any); err != nil {
		t.Fatal(err)
	}
	started := New(Options{Cluster: a.vault.cluster, Keys: join.NewKeyring(key), Logger: a.log})
	if started.Load(); started.table.Load().findCert("shop.example.com", nil) != nil {
		t.Fatal("what was sealed with another key is opened")
	}
	values := make(map[string]string)
	for name, s := range a.vault.cluster.State().Secrets {
		text, err := a.vault.decryptSecret(name, s)
		if err != nil {
			t.Fatal(err)
		}
		values[s.Text] = started.vault.keys.SealShared(name, text)
	}
	if _, err := a.vault.cluster.Propose(t.Context(), fsm.Command{Reseal: &fsm.Reseal{Secrets: true, Values: values}}); err != nil {
		t.Fatal(err)
	}
	if started.Load(); started.table.Load().findCert("shop.example.com", nil) == nil ||
		started.loaded.tickets != a.vault.cluster.State().Secrets[ticketsSecret].Text {
		t.Error("what was sealed anew is not read")
	}
}

func TestImportReplacesTheSameHost(t *testing.T) {
	a, root := startNode(t), newRoot(t)
	importCert(t, a, root, "shop.example.com")
	importCert(t, a, root, "shop.example.com", "www.example.com")
	list, err := a.listCerts(t.Context(), api.Request{}, api.None{})
	if err != nil ||
		len(list) != 1 ||
		len(list[0].Hosts) != 2 ||
		list[0].Issuer != "root" {
		t.Errorf("%+v, %v", list, err)
	}
}

func TestUnreadableCertificateHarmsNoOther(t *testing.T) {
	synctest.Test(t, unreadableHarmsNoOther)
}

func unreadableHarmsNoOther(t *testing.T) {
	a, root := startNode(t), newRoot(t)
	if _, err := a.vault.cluster.Propose(t.Context(), fsm.Command{Secret: &fsm.Secret{Name: spec.ImportedPrefix + "broken", Text: "sealed:v1:x", Time: 1}}); err != nil {
		t.Fatal(err)
	}
	importCert(t, a, root, "shop.example.com")
	synctest.Wait()
	if a.table.Load().findCert("shop.example.com", nil) == nil {
		t.Error("it is not served")
	}
}

func TestImportNeedsAKey(t *testing.T) {
	cert, key := newRoot(t).issue(nil, "a.example.com")
	in := api.CertificateRequest{Certificate: cert, Key: key}
	a := startNode(t)
	a.vault.keys = nil
	if _, err := a.importCert(t.Context(), api.Request{}, in); api.CodeOf(err) != api.CodeInvalid ||
		!strings.Contains(err.Error(), "-insecure") {
		t.Errorf("without a key: %v", err)
	}
	if len(a.vault.cluster.State().Secrets) > 0 {
		t.Error("something was kept")
	}
}
