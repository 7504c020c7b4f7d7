package cli

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/local"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

var update = flag.Bool("update", false, "write the golden files anew")

// golden compares text with a file of testdata.
func golden(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join("..", "testdata", name+".txt")
	if *update {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), text); d != "" {
		t.Errorf("%s (-want +got):\n%s", path, d)
	}
}

// fakeNode is the backend of a node whose answers a test sets.
type fakeNode struct {
	mu       sync.Mutex
	status   api.Status
	workers  []api.WorkerStatus
	apps     map[string]api.Description
	progress []api.Progress // one per look, the last one again and again
	lines    []api.LogLine
	releases []api.Release
	door
	fail   error      // answer of every change
	caller api.Caller // who asks, as whoami has it
	seen
	rescue
	left      func() // called when the node is told to leave
	described func() // called after an app was described
	looked    func() // called at every look at the progress
}

// door is who waits before it, and what lets others in.
type door struct {
	waiting []api.Admission
	tokens  []api.Token
	certs   []api.Certificate
}

// seen is what a fakeNode was asked.
type seen struct {
	looks   int
	waited  []uint64 // releases whose progress was asked for
	asked   []string
	started []api.StartRequest
	keeps   bool // keeps: what is started is there from then on.
}

// rescue is what a fakeNode answers on the day on which servers are lost.
type rescue struct {
	snapshot  api.Snapshot
	recovery  api.Recovery
	recovered []api.Recovery // one per look, the last one again and again
	checks    []api.Check
	findings  []api.Look
}

func (f *fakeNode) snapshotted(context.Context, api.Request, api.None) (api.Snapshot, error) {
	return f.snapshot, nil
}

func (f *fakeNode) backup(_ context.Context, _ api.Request, _ io.Reader, out io.Writer) error {
	w := backup.NewWriter(out)
	w.Summary = backup.Summary{Node: f.snapshot.Node, Current: f.snapshot.Current}
	return errors.Join(w.AddBytes(backup.Configuration, f.snapshot.State), w.Close())
}

func (f *fakeNode) recover(_ context.Context, _ api.Request, r api.RecoverRequest) (api.Recovery, error) {
	f.note("recover", strings.Join(r.Lost, ","), fmt.Sprint(r.DryRun))
	return f.recovery, f.fail
}

func (f *fakeNode) recoveredSo(context.Context, api.Request, api.None) (api.Recovery, error) {
	r := f.recovered[0]
	f.recovered = f.recovered[min(1, len(f.recovered)-1):]
	return r, nil
}

func (f *fakeNode) diagnose(context.Context, api.Request, api.None) (api.Diagnosis, error) {
	return api.Diagnosis{Node: "web-1", Checks: f.checks}, nil
}

func (f *fakeNode) note(what ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, strings.Join(what, " "))
}

func (f *fakeNode) statusNow(context.Context, api.Request, api.None) (api.Status, error) {
	return f.status, nil
}

func (f *fakeNode) workersOf(_ context.Context, _ api.Request, q api.WorkersQuery) ([]api.WorkerStatus, error) {
	app := q.App
	var out []api.WorkerStatus
	for _, w := range f.workers {
		if app == "" || w.App == app {
			out = append(out, w)
		}
	}
	if app != "" && out == nil {
		return nil, api.Errorf(api.CodeNotFound, "", "there is no app %q; did you mean api?", app)
	}
	return out, nil
}

func (f *fakeNode) explain(_ context.Context, _ api.Request, q api.ExplainQuery) (api.Explanation, error) {
	f.note("explain", q.App, q.Node, q.Client, fmt.Sprint(q.Count))
	at := time.Date(2026, 3, 4, 5, 6, 7, 8_000_000, time.UTC)
	here := api.Candidate{Node: "web-1", Here: true, Compared: true, State: "free", Workers: 2, Open: 7, Free: -1, Service: 0.0102, Expected: 0.0402}
	b := api.Candidate{Node: "web-2", Compared: true, State: "free", Workers: 4, Open: 1.63, Long: 2, Free: 5, Service: 0.0098,
		Expected: 0.01,
		Age:      0.023, Distance: 0.0004}
	e := api.Explanation{App: q.App, Node: "web-1", Policy: "least_load", Direct: 3, Next: api.Decision{Time: at, Kind: api.PlacedThere, Target: "web-2",
		Reason: "that node is faster, even with the hop (420µs) and the margin (2.5ms)", Median: 0.01, Hop: 0.00042, Margin: 0.0025,
		ZoneMargin: 0.01, Waiting: 1,
		Considered: []api.Candidate{here, b, {Node: "web-3", State: "ejected", Ejected: 0.7, OtherZ: true, Workers: 2, Free: -1, Expected: 0.01, Age: 0.4}, {Node: "web-4", State: "no worker", Age: 0.05}}}}
	e.Last = []api.Decision{
		{Time: at, Kind: api.PlacedHere, Target: "api/0#7", Reason: "a worker here is idle, and this node is no slower than most", Considered: []api.Candidate{here}},
		{Time: at, Kind: api.PlacedThere, Target: "web-2", Reason: "no worker here could take it", Considered: []api.Candidate{{Here: true, State: "blocked"}, b}},
		{Time: at, Kind: api.PlacedNowhere, Reason: "no worker is ready, here or on any node that is heard"},
	}
	return e, nil
}

func (f *fakeNode) describe(_ context.Context, r api.Request, _ api.None) (api.Description, error) {
	app := r.App
	d, ok := f.apps[app]
	if !ok {
		return d, api.Errorf(api.CodeNotFound, "", "there is no app %q; did you mean api?", app)
	}
	if f.described != nil {
		f.described()
	}
	return d, nil
}

func (f *fakeNode) appsIn(_ context.Context, _ api.Request, scope api.Scope) (api.Apps, error) {
	apps := api.Apps{}
	for name, d := range f.apps {
		if scope.Has(name) {
			apps[name] = d.App
		}
	}
	if f.described != nil && len(apps) > 0 {
		f.described()
	}
	return apps, nil
}

func (f *fakeNode) projects(context.Context, api.Request, api.None) (api.Projects, error) {
	apps, origins := api.Apps{}, make(map[string]string)
	for name, d := range f.apps {
		apps[name], origins[d.App.Bundle.Name] = d.App, d.From
	}
	all := api.ListProjects(&spec.Cluster{Apps: spec.NewApps(apps)}, func(b spec.Bundle) string { return origins[b.Name] })
	all.Level = feature.Current
	return all, nil
}

func (f *fakeNode) progressOf(_ context.Context, r api.Request, q api.ProgressQuery) (api.Progress, error) {
	app, release := r.App, q.Release
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waited = append(f.waited, release)
	if f.looked != nil {
		f.looked()
	}
	if len(f.progress) == 0 {
		return api.Progress{App: app, Release: release, Done: true}, nil
	}
	p := f.progress[min(f.looks, len(f.progress)-1)]
	f.looks++
	p.App, p.Release = app, release
	return p, nil
}

func (f *fakeNode) leave(context.Context, api.Request, api.None) (api.None, error) {
	f.note("leave")
	if f.left != nil {
		f.left()
	}
	return api.None{}, f.fail
}

func (f *fakeNode) forceLeave(_ context.Context, r api.Request, _ api.None) (api.None, error) {
	f.note("force-leave", r.Param("node"))
	return api.None{}, f.fail
}

func (f *fakeNode) set(_ context.Context, _ api.Request, in api.SetRequest) (api.Change, error) {
	if f.status.Settings == nil {
		f.status.Settings = map[string]string{}
	}
	maps.Copy(f.status.Settings, in.Values)
	return f.change("", "set")
}

func (f *fakeNode) change(app string, what ...string) (api.Change, error) {
	f.note(what...)
	return api.Change{App: app, Index: 7, Release: 3}, f.fail
}

func (f *fakeNode) start(_ context.Context, _ api.Request, r api.StartRequest) (api.Change, error) {
	f.mu.Lock()
	f.started = append(f.started, r)
	d, known := f.apps[r.App.Name]
	if f.keeps && (!known || r.Replace) {
		f.keep(r.App)
	}
	f.mu.Unlock()
	if known && d.App.Modified != r.App.Modified {
		return api.Change{}, api.Errorf(api.CodeConflict, "", "the app was changed by somebody else")
	}
	return f.change(r.App.Name, "start", r.App.Name)
}

// deploy starts the apps one by one. Of a project's apps, it says that nothing is left to wait for.
func (f *fakeNode) deploy(ctx context.Context, req api.Request, r api.DeployRequest) (api.Deployment, error) {
	d := api.Deployment{State: string(spec.Done)}
	for _, app := range r.Apps {
		old, exists := f.apps[app.Name]
		if r.Project == "" && exists && old.App.SameSettings(app) {
			continue
		}
		change, err := f.start(ctx, req, api.StartRequest{App: app, Replace: exists})
		if err != nil {
			return api.Deployment{}, err
		}
		if r.Project == "" {
			d.Apps = append(d.Apps, api.DeploymentItem{App: app.Name, State: string(spec.Done), Index: change.Index,
				Release: change.Release})
		}
	}
	return d, nil
}

// keep has an app from now on, as a node shows it.
func (f *fakeNode) keep(app spec.App) {
	if f.apps == nil {
		f.apps = make(map[string]api.Description)
	}
	if f.apps[app.Name].App.Name == "" {
		f.status.Apps = append(f.status.Apps, api.AppStatus{App: app.Name})
	}
	f.apps[app.Name] = api.Description{App: app.WithDefaults().Masked()}
}

func (f *fakeNode) reload(_ context.Context, r api.Request, in api.ReloadRequest) (api.Change, error) {
	return f.change(r.App, strings.TrimSpace("reload "+r.App+" "+string(in.Order)))
}

func (f *fakeNode) stop(_ context.Context, r api.Request, _ api.None) (api.Change, error) {
	return f.change(r.App, "stop", r.App)
}

func (f *fakeNode) delete(_ context.Context, r api.Request, _ api.None) (api.Change, error) {
	return f.change(r.App, "delete", r.App)
}

func (f *fakeNode) scale(_ context.Context, r api.Request, in api.ScaleRequest) (api.Change, error) {
	return f.change(r.App, "scale", r.App, in.Workers)
}

// kept takes what stands behind the prefix of a sealed value for the value.
func (f *fakeNode) kept(_ context.Context, r api.Request, in api.KeptRequest) (api.KeptAnswer, error) {
	var out []string
	for k, v := range in.Values {
		if f.apps[r.App].App.Process.SecretEnv[k] == spec.SealedPrefix+v {
			out = append(out, k)
		}
	}
	return api.KeptAnswer{Names: out}, nil
}

func (f *fakeNode) releasesOf(_ context.Context, r api.Request, _ api.None) ([]api.Release, error) {
	app := r.App
	if _, ok := f.apps[app]; !ok {
		return nil, api.Errorf(api.CodeNotFound, "", "there is no app %q; did you mean api?", app)
	}
	return f.releases, nil
}

func (f *fakeNode) rollback(_ context.Context, r api.Request, in api.RollbackRequest) (api.Change, error) {
	return f.change(r.App, fmt.Sprintf("rollback %s %d", r.App, in.Release))
}

func (f *fakeNode) logs(ctx context.Context, q api.LogQuery, emit func(api.LogLine) error) error {
	for _, line := range f.lines {
		if q.Stream != "" && line.Stream != q.Stream || len(q.Apps) > 0 && !slices.Contains(q.Apps, line.App) {
			continue
		}
		if err := emit(line); err != nil {
			return err
		}
	}
	return nil
}

func (f *fakeNode) admissions(context.Context, api.Request, api.None) ([]api.Admission, error) {
	return f.waiting, nil
}

func (f *fakeNode) admit(_ context.Context, _ api.Request, in api.AdmitRequest) (api.Admission, error) {
	f.note("admit", in.Code)
	return api.Admission{Node: "web-4", Addr: "10.0.0.4", Via: "web-1"}, f.fail
}

func (f *fakeNode) tokensNow(context.Context, api.Request, api.None) ([]api.Token, error) {
	return f.tokens, nil
}

func (f *fakeNode) createToken(_ context.Context, _ api.Request, r api.TokenRequest) (api.NewToken, error) {
	f.note("token", fmt.Sprint(r))
	at := time.Date(2026, 3, 4, 6, 6, 7, 0, time.UTC)
	return api.NewToken{Token: api.Token{ID: "3f2a9c1e", Expires: at, Uses: r.Uses}, Text: "mt1-test", Join: "10.0.0.1:7946"}, f.fail
}

func (f *fakeNode) revokeToken(_ context.Context, r api.Request, _ api.None) (api.None, error) {
	f.note("revoke", r.Param("id"))
	return api.None{}, f.fail
}

func (f *fakeNode) certificates(context.Context, api.Request, api.None) ([]api.Certificate, error) {
	return f.certs, nil
}

func (f *fakeNode) importCertificate(_ context.Context, _ api.Request, r api.CertificateRequest) (api.Certificate, error) {
	f.note("import", r.Certificate, r.Key)
	return api.Certificate{Name: "a.example.com", Hosts: []string{"a.example.com", "*.b.example.com"}, Expires: time.Date(2026, 3, 4, 6, 6, 7, 0, time.UTC)}, f.fail
}

func (f *fakeNode) deleteCertificate(_ context.Context, r api.Request, _ api.None) (api.Certificate, error) {
	f.note("delete", r.Param("host"))
	return api.Certificate{Name: r.Param("host")}, f.fail
}

func (f *fakeNode) rotateKey(_ context.Context, _ api.Request, in api.RotateRequest) (api.Rotation, error) {
	f.note("rotate", fmt.Sprint(in.Force))
	r := api.Rotation{Key: "aa", Nodes: []string{"web-1", "web-3"}}
	if in.Force {
		r.Left, r.Operators = []string{"web-2"}, []string{"deploy"}
	}
	return r, f.fail
}

func (f *fakeNode) tend(_ context.Context, _ api.Request, o api.Order) ([]api.OrderAnswer, error) {
	f.note(strings.TrimSpace(o.What+" "+o.Signal), o.App)
	return []api.OrderAnswer{{Node: "web-1"}, {Node: "web-2", Error: "no answer"}}, f.fail
}

// routes are the operations that a fakeNode answers.
func (f *fakeNode) routes() []api.Route {
	return []api.Route{
		api.OpStatus.Handle(f.statusNow), api.OpWorkers.Handle(f.workersOf), api.OpExplain.Handle(f.explain),
		always(api.OpCheckData, nil), always(api.OpMatchProduction, api.KeptAnswer{}),
		api.OpDescribe.Handle(f.describe), api.OpProgress.Handle(f.progressOf), api.OpLogs.Handle(f.logs),
		api.OpLeave.Handle(f.leave), api.OpForceLeave.Handle(f.forceLeave), api.OpSet.Handle(f.set), api.OpSendOrder.Handle(f.tend),
		api.OpReleases.Handle(f.releasesOf), api.OpRollback.Handle(f.rollback),
		api.OpStart.Handle(f.start), api.OpReload.Handle(f.reload), api.OpStop.Handle(f.stop), api.OpDelete.Handle(f.delete),
		api.OpScale.Handle(f.scale), api.OpMatchSecrets.Handle(f.kept),
		api.OpContested.Handle(func(context.Context, api.Request, spec.Bundle) ([]string, error) { return nil, nil }),
		api.OpApps.Handle(f.appsIn), api.OpProjects.Handle(f.projects), always(api.OpChooseNode, api.NodeChoice{}),
		always(api.OpTryFiles, api.TrialResult{}), api.OpBackup.Handle(f.backup), always(api.OpDatabases, nil),
		sealingRoute(), openingRoute(),
		api.OpReseal.Handle(func(_ context.Context, _ api.Request, r api.ResealRequest) ([]api.SealedText, error) {
			return r.Texts, nil
		}),
		api.OpPreflight.Handle(f.look), api.OpDeploy.Handle(f.deploy),
		api.OpMissingChunks.Handle(func(context.Context, api.Request, api.ChunkNames) (api.ChunkNames, error) {
			return api.ChunkNames{}, nil
		}),
		api.OpSnapshot.Handle(f.snapshotted), api.OpRecover.Handle(f.recover), api.OpRecoveryStatus.Handle(f.recoveredSo),
		api.OpDoctor.Handle(f.diagnose), api.OpAdmissions.Handle(f.admissions), api.OpAdmit.Handle(f.admit),
		api.OpTokens.Handle(f.tokensNow), api.OpCreateToken.Handle(f.createToken), api.OpRevokeToken.Handle(f.revokeToken),
		api.OpRotateKey.Handle(f.rotateKey),
		api.OpCertificates.Handle(f.certificates), api.OpImportCertificate.Handle(f.importCertificate),
		api.OpDeleteCertificate.Handle(f.deleteCertificate),
		api.OpWhoAmI.Handle(func(context.Context, api.Request, api.None) (api.Caller, error) { return f.caller, nil }),
		api.OpAudit.Handle(f.audit), api.OpOperators.Handle(f.operators), api.OpCreateOperator.Handle(f.createOperator),
		api.OpRevokeOperator.Handle(f.revokeOperator),
	}
}

// terminal is a console of a test, with what it printed.
type terminal struct {
	*console
	out, errs *bytes.Buffer
	server    *api.Server
	served    chan error
}

// offline returns a terminal on a server where no node runs. Its folder is new and empty.
func offline(t *testing.T) *terminal {
	t.Helper()
	dir := t.TempDir()
	out, errs := &bytes.Buffer{}, &bytes.Buffer{}
	return &terminal{out: out, errs: errs, console: &console{
		in: strings.NewReader(""), out: out, errs: errs, dir: dir, poll: time.Millisecond, version: "v1.2.3",
		environ: []string{"HOME=" + dir, "MESHNODE_ADDR=" + filepath.Join(dir, "s"), "PATH=" + filepath.Join(dir, "bin")},
		runNode: func(context.Context, config.Settings, local.NodeOptions) error {
			return errors.New("no node in this test")
		},
		newKey: func() (string, error) { return "mk1-test", nil },
		places: nodeLocator{userDir: filepath.Join(dir, "own"), rootDir: filepath.Join(dir, "root"), dial: connect.DialSocket,
			contexts: connect.ContextStore{Folder: filepath.Join(dir, "config")}},
	}}
}

// online returns a terminal on a server whose node answers as f does.
func online(t *testing.T, f *fakeNode) *terminal {
	t.Helper()
	term := offline(t)
	l, err := net.Listen("unix", filepath.Join(term.dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	term.server = api.NewServer(api.Options{Routes: f.routes(), Access: api.Access{Caller: api.SocketCaller}})
	term.served = make(chan error, 1)
	go func() { term.served <- term.server.Serve(l) }()
	t.Cleanup(func() {
		term.server.Close()
		if err := <-term.served; err != nil {
			t.Error(err)
		}
	})
	return term
}

// run carries out a command line, given as words between spaces.
func (term *terminal) run(t *testing.T, line string) int {
	t.Helper()
	term.out.Reset()
	term.errs.Reset()
	return term.execute(t.Context(), strings.Fields(line))
}

// expect runs a command line and compares all that comes out.
func (term *terminal) expect(t *testing.T, line string, code int, out, errs string) {
	t.Helper()
	if got := term.run(t, line); got != code {
		t.Errorf("meshnode %s: exit code %d, want %d", line, got, code)
	}
	if d := cmp.Diff(out, term.out.String()); d != "" {
		t.Errorf("meshnode %s: standard output (-want +got):\n%s", line, d)
	}
	if d := cmp.Diff(errs, term.errs.String()); d != "" {
		t.Errorf("meshnode %s: standard error (-want +got):\n%s", line, d)
	}
}

// touch makes files in the terminal's folder; a name that ends in "*" is made executable, without the star.
func (term *terminal) touch(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		name, program := strings.CutSuffix(name, "*")
		path, mode := filepath.Join(term.dir, name), os.FileMode(0o644)
		if program {
			mode = 0o755
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, mode); err != nil {
			t.Fatal(err)
		}
	}
}
