package cli

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io/fs"
	"math/big"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/cmd/meshnode/connect"
)

// writeOperatorCert writes an operator certificate, its throwaway CA and its key to one PEM file.
func writeOperatorCert(t *testing.T, file, name string, until time.Time) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	authority := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: until, IsCA: true, BasicConstraintsValid: true}
	leaf := &x509.Certificate{SerialNumber: big.NewInt(2), NotAfter: until, URIs: []*url.URL{{Scheme: "meshnode", Host: "admin", Path: "/" + name + "/4a"}}}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	var text bytes.Buffer
	for _, c := range []*x509.Certificate{leaf, authority} {
		der, cerr := x509.CreateCertificate(rand.Reader, c, authority, key.Public(), key)
		err = errors.Join(err, cerr, pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	err = errors.Join(err, pem.Encode(&text, &pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), os.WriteFile(file, text.Bytes(), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

// laptop returns a terminal on a machine without a node. Its folder has a valid ci.pem and an expired old.pem.
func laptop(t *testing.T) *terminal {
	t.Helper()
	term := offline(t)
	term.environ = nil
	writeOperatorCert(t, filepath.Join(term.dir, "ci.pem"), "ci", time.Date(2999, 3, 4, 5, 6, 7, 0, time.UTC))
	writeOperatorCert(t, filepath.Join(term.dir, "old.pem"), "old", time.Date(2020, 3, 4, 5, 6, 7, 0, time.UTC))
	return term
}

func TestContexts(t *testing.T) {
	term := laptop(t)
	term.expect(t, "context list", exitDone, "there is no context; to make one: meshnode context add prod ssh://root@web-1\n", "")
	term.expect(t, "context list -json", exitDone, "[]\n", "")
	term.expect(t, "context add prod web-1 web-2:7000,web-1:7946 -cert ci.pem", exitDone, "prod: web-1:7946, web-2:7000, as ci (admin) until 2999-03-04 05:06:07 UTC; in use\n", "")
	file, err := os.Open(filepath.Join(term.dir, "ci.pem"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	term.in = file
	term.expect(t, "context add test ::1 -cert -", exitDone, "test: [::1]:7946, as ci (admin) until 2999-03-04 05:06:07 UTC; to use it: meshnode context use test\n", "")
	if err := os.Remove(file.Name()); err != nil {
		t.Fatal(err)
	}
	const table = "CONTEXT  ADDRESSES                 OPERATOR  ROLE   EXPIRES                  IN USE\n" +
		"prod     web-1:7946, web-2:7000    ci        admin  2999-03-04 05:06:07 UTC  yes\n" +
		"test     [::1]:7946                ci        admin  2999-03-04 05:06:07 UTC\n"
	if term.run(t, "context list"); strings.Join(strings.Fields(term.out.String()), " ") != strings.Join(strings.Fields(table), " ") {
		t.Errorf("%s", term.out)
	}
	term.expect(t, "context use test", exitDone, "test is in use\n", "")
	var all []contextInfo
	if term.run(t, "context list -json"); json.Unmarshal(term.out.Bytes(), &all) != nil ||
		len(all) != 2 ||
		all[0].InUse ||
		!all[1].InUse ||
		all[1].Expired ||
		all[1].Expires.Year() != 2999 {
		t.Errorf("%s", term.out)
	}
	err = filepath.WalkDir(term.places.contexts.Folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: others may read it: %s", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	term.expect(t, "context delete test", exitDone,
		"deleted test; its certificate is valid until it expires, or until meshnode operator revoke\n", "no context is in use now\n")
	term.expect(t, "context use default", exitDone, "no context is in use; commands talk to the node of this machine\n", "")
	if names, err := term.places.contexts.ListNames(); err != nil || len(names) != 1 {
		t.Errorf("%q, %v", names, err)
	}
}

func TestContextMistakes(t *testing.T) {
	term := laptop(t)
	term.touch(t, "bad.pem")
	term.run(t, "context add prod web-1 -cert ci.pem")
	for line, want := range map[string]string{
		"context":            "add, list, use or delete?",
		"context ad prod":    "unknown subcommand \"ad\"; did you mean add?",
		"context frobnicate": "unknown subcommand \"frobnicate\"; choose add, list, use or delete",
		"context list x":     "\"x\" is one argument too many",
		"context add x":      "give a name and the address of a server: meshnode context add prod ssh://root@web-1",
		"context add x web-1": "a certificate is needed: pass -cert with one from meshnode operator create, " +
			"or use SSH: ssh://root@web-1",
		"context add prod web-1 -cert ci.pem":    "the context prod already exists; choose another name, or add -replace",
		"context add default web-1 -cert ci.pem": "default is reserved, and means no context; choose another name",
		"context add ../x web-1 -cert ci.pem":    "\"../x\" cannot be the name of a context; use up to 64 letters, digits, dots, dashes and underscores",
		"context add x :7946 -cert ci.pem":       "\":7946\" is not a valid server address; give one like web-1:7946",
		"context add x a\x1b[2J -cert ci.pem":    "\"a\\x1b[2J\" is not a valid server address; give one like web-1:7946",
		"context use":                            "which context? give one name; see: meshnode context list",
		"context use prdo":                       "there is no context \"prdo\"; did you mean prod?",
		"context delete ../../s": "there is no context \"../../s\"; to list them: meshnode context list; to add it: " +
			"meshnode context add",
	} {
		term.expect(t, line, exitFailed, "", "meshnode: "+want+"\nsee: meshnode help context\n")
	}
	term.expect(t, "context add x web-1 -cert old.pem", exitFailed, "",
		"meshnode: old.pem: the certificate of old expired on 2020-03-04 05:06:07 UTC; create a new one on a server: "+
			"meshnode operator create old\n")
	term.expect(t, "context add x web-1 -cert ca.pem", exitFailed, "", "meshnode: read the certificate: open "+filepath.Join(term.dir, "ca.pem")+": no such file or directory\n")
	term.places.contexts.Folder = ""
	term.expect(t, "context add x web-1 -cert ci.pem", exitFailed, "", "meshnode: there is no folder for your contexts: set HOME, or XDG_CONFIG_HOME\n")
}

// The target of a command is chosen in this order: flags, environment variables, the local node, the current context.
func TestWhichClusterIsMeant(t *testing.T) {
	term := laptop(t)
	for _, name := range []string{"used", "other"} {
		term.run(t, "context add "+name+" web-1 web-2 -cert ci.pem")
	}
	const conflict = "unset one of them, or use a flag"
	for _, server := range []bool{false, true} {
		fallback := "used"
		if server {
			term.touch(t, "root/identity.json")
			fallback = ""
		}
		for _, c := range []struct {
			t       target
			environ string
			want    string // the context, or a part of the error
		}{
			{target{}, "", fallback},
			{target{}, "CONTEXT=other", "other"},
			{target{}, "CONTEXT=default", ""},
			{target{}, "ADDR=/s", ""},
			{target{}, "DATA_DIR=/d", ""},
			{target{}, "ADDR=/s CONTEXT=other", conflict},
			{target{}, "DATA_DIR=/d CONTEXT=other", conflict},
			{target{}, "DATA_DIR=/d CONTEXT=default", ""},
			{target{}, "CONTEXT=ohter", `there is no context "ohter"; did you mean other?`},
			{target{context: "other"}, "ADDR=/s CONTEXT=used", "other"},
			{target{context: "default"}, "CONTEXT=other", ""},
			{target{addr: "web-3:7946", cert: "x"}, "CONTEXT=other", ""},
			{target{addr: "/s"}, "", ""},
			{target{dataDir: "/d"}, "CONTEXT=other", ""},
			{target{context: "other", cert: "x"}, "", "leave out -cert"},
			{target{context: "other", dataDir: "x"}, "", "leave out -cert and -data-dir"},
			{target{context: "other", addr: "/s"}, "", "with -context, -addr must be a server address"},
			{target{context: "nowhere"}, "", `there is no context "nowhere"`},
		} {
			term.environ = nil
			for _, kv := range strings.Fields(c.environ) {
				term.environ = append(term.environ, "MESHNODE_"+kv)
			}
			got := ""
			if r, err := c.t.resolveContext(term.console); err != nil {
				got = err.Error()
			} else if r != nil {
				got = r.name
			}
			if (c.want == "" && got != "") || !strings.Contains(got, c.want) {
				t.Errorf("server %t, %+v, %s: got %q, want %q", server, c.t, c.environ, got, c.want)
			}
		}
	}
	r, err := (&target{context: "other", addr: "web-2"}).resolveContext(term.console)
	if err != nil || len(r.Addresses) != 1 || r.Addresses[0] != "web-2:7946" {
		t.Errorf("one server of a context: %+v, %v", r, err)
	}
}

// On a server, commands go to the local cluster. If a context is selected, commands that change something print a reminder.
func TestContextOnAServer(t *testing.T) {
	term := online(t, example())
	term.environ = nil
	writeOperatorCert(t, filepath.Join(term.dir, "ci.pem"), "ci", time.Now().Add(time.Hour))
	term.places.rootDir = term.dir // the fake node's socket there is named "s"
	if err := os.Symlink("s", filepath.Join(term.dir, "meshnode.sock")); err != nil {
		t.Fatal(err)
	}
	const reminder = "this machine is a server, so commands go to its own cluster; for the other one: -context prod\n"
	if term.run(t, "context add prod web-1 -cert ci.pem"); term.errs.String() != reminder {
		t.Errorf("%s", term.errs)
	}
	term.expect(t, "context use prod", exitDone, "prod is in use\n", reminder)
	if code := term.run(t, "list"); code != exitDone || term.errs.Len() > 0 {
		t.Errorf("%d %s", code, term.errs)
	}
	if code := term.run(t, "stop api"); code != exitDone ||
		!strings.HasPrefix(term.errs.String(), "using this server's cluster; for the other one: -context prod\n") {
		t.Errorf("%d %s", code, term.errs)
	}
	// Commands do not fall back to the context when the local node has stopped.
	term.places.rootDir = filepath.Join(term.dir, "root")
	term.touch(t, "root/identity.json")
	if code := term.run(t, "stop api"); code != exitFailed || !strings.Contains(term.errs.String(), "no node is running here") || !strings.HasSuffix(term.errs.String(), "; for the cluster of the context in use: -context prod\n") {
		t.Errorf("%d %s", code, term.errs)
	}
}

func TestContextOfOneServer(t *testing.T) {
	term := laptop(t)
	term.run(t, "context add prod web-1 web-2 -cert ci.pem")
	for _, line := range []string{"leave", "upgrade ./meshnode"} {
		term.expect(t, line, exitFailed, "",
			"meshnode: this command acts on one server, but a context may reach any; name it, like: -context prod -addr web-1:7946\n"+
				"see: meshnode help "+strings.Fields(line)[0]+"\n")
	}
	term.expect(t, "kill", exitFailed, "", "meshnode: kill works only on the node's own server; log in there, "+
		"or take it out of the cluster with: meshnode leave\nsee: meshnode help kill\n")
}

func TestExpiredContext(t *testing.T) {
	term := laptop(t)
	text, err := os.ReadFile(filepath.Join(term.dir, "old.pem"))
	if err == nil {
		err = errors.Join(term.places.contexts.SaveContext("prod", connect.Context{Addresses: []string{"web-1:7946"},
			Certificate: string(text)}), term.places.contexts.SaveContext("bad", connect.Context{Addresses: []string{"web-1:7946"}}))
	}
	if err != nil {
		t.Fatal(err)
	}
	term.expect(t, "status -context prod", exitFailed, "", "meshnode: the certificate of context prod expired on 2020-03-04 05:06:07 UTC; "+
		"run meshnode operator create old on a server, then: meshnode context add -replace prod web-1:7946 -cert <file>\n")
	term.expect(t, "status -context bad", exitFailed, "",
		"meshnode: the context bad has no usable certificate; replace it: meshnode context add -replace bad web-1:7946 -cert <file>\n")
	if term.run(t, "context list"); !strings.Contains(term.out.String(), "2020-03-04 05:06:07 UTC (expired)") {
		t.Errorf("%s", term.out)
	}
	if err := os.WriteFile(term.places.contexts.PathOf("bad"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code := term.run(t, "context list"); code != exitDone || !strings.Contains(term.errs.String(), "cannot be read as a context; add it again") {
		t.Errorf("%d %s", code, term.errs)
	}
}
