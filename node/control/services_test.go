package control

import (
	"strings"
	"testing"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// Users of HAProxy's "option httpchk /primary" may set serves to a path or address without http://, which sh then runs as a command.
func TestStandbyRemedy(t *testing.T) {
	for serves, want := range map[string]string{
		"":                              "correct connect",
		"/primary":                      "begins with http://",
		"127.0.0.1:8008/primary":        "begins with http://",
		"localhost:$PORT/health":        "begins with http://",
		"pg_isready":                    "listens on $PORT",
		"/usr/bin/pg_isready -p 5432":   "listens on $PORT",
		"http://127.0.0.1:8008/primary": "correct serves or connect",
	} {
		reason := "db-1: the serves command exited with code 1"
		if strings.Contains(want, "http://") {
			reason = "db-1: the serves command exited with code 127: /bin/sh: 1: " + serves + ": not found"
		}
		_, cause := api.NodeProgress{Standby: reason}.ReadStandby()
		if got := chooseStandbyKind(spec.Service{Serves: serves}, cause).Remedy; !strings.Contains(got, want) {
			t.Errorf("%q: %s", serves, got)
		}
	}
}

func TestReplacedPrimaryWithoutASuccessorIsOneFinding(t *testing.T) {
	standby := func(reason string) api.LocalStatus {
		return api.LocalStatus{Progress: map[string]api.NodeProgress{"db": {Standby: reason}}}
	}
	db := spec.App{Name: "db"}
	db.Service.Serves = "mariadb-primary"
	got := standbyWarnings(map[string]api.LocalStatus{"a": standby("two primaries: " + "clients were given to b"),
		"b": standby("it is read-only")}, spec.NewApps(map[string]spec.App{"db": db}))
	if len(got) != 1 || got[0].Code != "no_instance_serves" || !strings.Contains(got[0].What, "a: clients were given to b") ||
		!strings.Contains(got[0].Remedy, "meshnode reset db") {
		t.Errorf("%+v", got)
	}
}
