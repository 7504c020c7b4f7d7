package http2

import (
	"bufio"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const nodeGRPCService = `const grpc = require('@grpc/grpc-js');
const { HealthImplementation } = require('grpc-health-check');
const same = (bytes) => bytes;
const server = new grpc.Server();
server.addService({ emptyCall: { path: '/grpc.testing.TestService/EmptyCall', requestDeserialize: same, responseSerialize: same } },
  { emptyCall: (call, done) => setTimeout(done, 20, null, call.request) });
new HealthImplementation({ '': process.env.STATUS || 'SERVING' }).addToServer(server);
server.bindAsync('0.0.0.0:50051', grpc.ServerCredentials.createInsecure(), (err) => { if (err) throw err; });
`

// gRPC's own test server and a service for Node.js run unmodified on three servers.
func TestGRPC(t *testing.T) {
	bin := lab.AppDir(t)
	fixture.RunShell(t, "testdata/grpc", "go build -trimpath -buildvcs=false -o '"+bin+"/' . tool")
	client, server := filepath.Join(bin, "grpcclient"), filepath.Join(bin, "server")
	start := []string{"-n", "shop", "-i", "1", "-protocol", "grpc", "-host", "shop.test", "-tls", "manual", "-access-log"}
	t.Run("go", func(t *testing.T) {
		s := suite.NewTLSCluster(t, lab.New(t, 3))
		command := []string{"-mode", "port", "-port", "50051", "/bin/sh", "--", "-c", "exec " + server + " -port $PORT"}
		s.Nodes[0].Must("start", slices.Concat(start, []string{"-on-node", "h1"}, command)...)
		for range 5 {
			for _, n := range s.Nodes[:2] {
				for _, args := range [][]string{{n.IP + ":50051"}, {"-ca", filepath.Join(s.Dir, "cert.pem"), n.IP + ":443"}} {
					if out, err := n.Command(client, args...).CombinedOutput(); err != nil || string(out) != "14 cases passed\n" {
						t.Errorf("%s: %v\n%s", args, err, out)
					}
				}
			}
		}
		s.Nodes[0].Must("start", slices.Concat(start, []string{"-replace", "-on-node", ""}, command)...)
		callsDuringChanges(t, s, client)
		s.Nodes[0].Must("stop", "shop")
		out, _ := s.Nodes[0].Command(client, "-ca", filepath.Join(s.Dir, "cert.pem"), s.Nodes[0].IP+":443").CombinedOutput()
		if !strings.Contains(string(out), "code = Unavailable desc = HTTP 503 Service Unavailable: this site is stopped") {
			t.Errorf("a stopped app: %s", out)
		}
	})
	t.Run("node", func(t *testing.T) {
		dir := fixture.InstallProject(t, "shop", map[string]string{"server.js": nodeGRPCService, "package.json": "{}"},
			"npm install --no-audit --no-fund @grpc/grpc-js@1 grpc-health-check@2")
		s, program := suite.NewTLSCluster(t, lab.New(t, 3)), filepath.Join(dir, "server.js")
		s.Nodes[0].Must("start", slices.Concat(start, []string{"-health", "grpc", program})...)
		callsDuringChanges(t, s, client)
		for _, n := range s.Nodes {
			if s.Nodes[0].Must("logs", "-access", "-raw", "-grep", `"node":"`+n.Name+`"`, "shop").Out == "" {
				t.Errorf("no call of the one client has reached %s", n.Name)
			}
		}
		r := s.Nodes[0].Run("start", "-n", "shop", "-replace", "-listen-timeout", "5s", "-env", "STATUS=NOT_SERVING", program)
		if r.Code == 0 || !strings.Contains(r.Err, "the status is not SERVING") {
			t.Errorf("a release that does not serve: exit code %d\n%s", r.Code, r.Err)
		}
	})
}

// callsDuringChanges sends 300 calls a second on one connection, and none may fail.
func callsDuringChanges(t *testing.T, s suite.TLSSite, client string) {
	t.Helper()
	cmd := s.Nodes[0].Command(client, "-rate", "300", "-ca", filepath.Join(s.Dir, "cert.pem"), s.Nodes[0].IP+":443")
	cmd.Stderr = t.Output()
	in, inErr := cmd.StdinPipe()
	pipe, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	out, next := bufio.NewScanner(pipe), fixture.Another(t, "meshnode-next")
	out.Scan()
	s.Nodes[0].Must("reload", "shop")
	s.Nodes[0].Must("scale", "shop", "2")
	for _, n := range s.Nodes {
		n.Must("upgrade", next)
	}
	s.Nodes[0].Must("scale", "shop", "1")
	s.Nodes[0].Must("reload", "shop")
	in.Close()
	var result string
	for out.Scan() {
		result = out.Text()
	}
	t.Log("reload, scale and upgrade:", result)
	if err := cmd.Wait(); err != nil || !strings.HasPrefix(result, "0 of ") {
		t.Errorf("%s: %v", result, err)
	}
}
