package health

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/node/portable/api"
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
		cause := spec.StandbyOther
		if strings.Contains(want, "http://") {
			cause = spec.StandbyNoCommand
		}
		if got := chooseStandbyKind(spec.Service{Serves: serves}, cause).Remedy; !strings.Contains(got, want) {
			t.Errorf("%q: %s", serves, got)
		}
	}
}

func TestReplacedPrimaryWithoutASuccessorIsOneFinding(t *testing.T) {
	standby := func(reason string, cause spec.StandbyCause) api.LocalStatus {
		return api.LocalStatus{Progress: map[string]api.NodeProgress{"db": {Standby: reason, StandbyCause: cause}}}
	}
	db := spec.App{Name: "db"}
	db.Service.Serves = "mariadb-primary"
	got := checkService(db, map[string]api.LocalStatus{"a": standby("two primaries: clients were given to b", spec.StandbyConflict),
		"b": standby("it is read-only", spec.StandbyOther)}, false)
	if len(got) != 1 || got[0].Code != "no_instance_serves" || !strings.Contains(got[0].What, "a: clients were given to b") ||
		!strings.Contains(got[0].Remedy, "meshnode reset db") {
		t.Errorf("%+v", got)
	}
}

func TestStandbyWarningQuotesAFewServersUntilOneServes(t *testing.T) {
	app := spec.App{Name: "db"}
	app.Service.Serves = "postgres-primary"
	all := make(map[string]api.LocalStatus)
	for i := range maxReasonsPerWarning + 1 {
		all[fmt.Sprint("h", i)] = api.LocalStatus{Progress: map[string]api.NodeProgress{"db": {Standby: "replica"}}}
	}
	expect := func(isServed bool, want string) {
		t.Helper()
		got := ""
		for _, w := range checkService(app, all, isServed) {
			got += w.Code + ": " + w.What
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect(false, "no_instance_serves: db: no instance accepts connections (h0: replica; h1: replica; h2: replica)")
	expect(true, "")
	all["h1"].Progress["db"] = api.NodeProgress{Standby: "two primaries: h0 is newer", StandbyCause: spec.StandbyConflict}
	expect(true, "two_primaries: db has two primaries, and the one on h1 gets no connections: h0 is newer")
	all["h1"].Progress["db"] = api.NodeProgress{Standby: "nothing listens", StandbyCause: spec.StandbyDown}
	expect(true, "replica_failing: db has no working replica on h1: nothing listens")
}
