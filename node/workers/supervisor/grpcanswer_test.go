package supervisor

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAnswersToTheGRPCCheck(t *testing.T) {
	const serving, notServing = "\x00\x00\x00\x00\x02\x08\x01", "\x00\x00\x00\x00\x02\x08\x02"
	for _, c := range []struct{ body, status, want string }{
		{serving, "0", "<nil>"}, {notServing, "0", "not SERVING"}, {"", "0", "not SERVING"}, {"", "12", "no health service"},
		{"", "5", `service "db"`}, {serving, "14", `grpc-status "14"`},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got := r.Host + r.URL.Path + " " + r.Header.Get("Content-Type") + string(body)
			if want := "h/grpc.health.v1.Health/Check application/grpc\x00\x00\x00\x00\x04\x0a\x02db"; got != want {
				t.Errorf("got request %q, want %q", got, want)
			}
			if c.body == "" { // gRPC then puts the status into the header
				w.Header().Set("Grpc-Status", c.status)
				return
			}
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		p := newIdleSupervisor(t).add("a")
		p.Addr, p.spec.Health = server.Listener.Addr().String(), Health{GRPC: true, GRPCName: "db", Host: "h", Timeout: limit}
		if got := fmt.Sprint((healthCheck{p}).check()); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
		server.Close()
	}
}
