package certs

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
)

func keyText(fill string) string {
	return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(fill, ticketKeySize)))
}

func TestClientResumesAtAnotherServer(t *testing.T) {
	root := newRoot(t)
	table := newCertTable([]*keyPair{root.pair("shop.example.com")})
	listeners := make(map[string]*testListener)
	for name, keys := range map[string]string{"first": keyText("a"), "second": keyText("a"), "after a change": keyText("b") + "\n" + keyText("a"), "stranger": keyText("c")} {
		term := New(Options{})
		term.table.Store(table)
		if err := term.setTicketKeys(keys); err != nil {
			t.Fatal(err)
		}
		listeners[name] = newTestListener(t, term)
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, step := range []struct {
			name    string
			resumes bool
		}{{"first", false}, {"second", true}, {"after a change", true}, {"stranger", false}} {
			sessions := tls.NewLRUClientSessionCache(1)
			config := &tls.Config{ServerName: "shop.example.com", RootCAs: root.pool(), ClientSessionCache: sessions, MaxVersion: version}
			for _, name := range []string{"first", step.name} {
				client, server, cerr, serr := listeners[name].connect(config)
				if cerr != nil || serr != nil {
					t.Fatal(cerr, serr)
				}
				if _, err := server.Write([]byte("x")); err != nil { // the session ticket precedes this byte
					t.Fatal(err)
				}
				if _, err := client.Read(make([]byte, 1)); err != nil {
					t.Fatal(err)
				}
				if want := step.resumes; name == step.name && name != "first" && client.ConnectionState().DidResume != want {
					t.Errorf("%s after first, %s: resumed %v", name, tls.VersionName(version), !want)
				}
			}
		}
	}
	if err := New(Options{}).setTicketKeys(keyText("a") + "\nx"); err == nil {
		t.Error("a malformed key is taken")
	}
}

func TestTicketKeysComeDaily(t *testing.T) { synctest.Test(t, ticketKeysComeDaily) }

func ticketKeysComeDaily(t *testing.T) {
	a := startNode(t)
	a.vault.cluster.SetMembers(map[string]mesh.Member{})
	ctx, cancel := context.WithCancel(t.Context())
	var wait sync.WaitGroup
	wait.Go(func() { a.manageTicketKeys(ctx, a.vault.cluster.Store) })
	defer wait.Wait()
	defer cancel()
	keys := func() []string {
		t.Helper()
		synctest.Wait()
		s, ok := a.vault.cluster.State().Secrets[ticketsSecret]
		if !ok {
			return nil
		}
		text, err := a.vault.decryptSecret(ticketsSecret, s)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(text, "\n")
	}
	time.Sleep(time.Second)
	if got := keys(); got != nil {
		t.Errorf("%d keys, and no certificate", len(got))
	}
	importCert(t, a, newRoot(t), "shop.example.com")
	first := keys()
	if len(first) != 1 {
		t.Fatalf("%d keys at first", len(first))
	}
	keysAfter := func(d time.Duration) []string { // as if the newest key were d old
		t.Helper()
		s := a.vault.cluster.State().Secrets[ticketsSecret]
		s.Time -= int64(d / time.Second)
		if _, err := a.rotateTicketKeys(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		return keys()
	}
	if got := keysAfter(rotateInterval - time.Minute); len(got) != 1 {
		t.Errorf("%d keys on the first day", len(got))
	}
	got := keysAfter(rotateInterval + time.Minute)
	if len(got) != 2 || got[1] != first[0] {
		t.Errorf("%d keys on the second day, or the new one is not the first", len(got))
	}
	for range 2 * maxTicketKeys {
		got = keysAfter(rotateInterval + time.Minute)
	}
	if len(got) != maxTicketKeys || got[maxTicketKeys-1] == first[0] {
		t.Errorf("%d keys after two weeks, or the first is still taken", len(got))
	}
}
