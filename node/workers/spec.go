package workers

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/portable/evidence"
	"meshnode/node/portable/secrets"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// BuildSpec returns the supervisor spec for an app, with local paths and secret values filled in.
func (w *Workers) BuildSpec(app spec.App) (supervisor.Spec, error) {
	resolved, _ := w.Files.ResolveApp(app)
	opened, err := w.opts.Secrets(app)
	s, account := toWorkerSpec(resolved), w.Data.AccountOf(app)
	s.Account.Project, s.Account.Files, s.Logs.Private = account.Project, account.Files, w.Data.Isolates(app)
	if app.Process.ManagesCluster {
		s.Env = slices.Insert(s.Env, 0, "MESHNODE_DATA_DIR="+w.opts.Folder)
	}
	if !app.Bundle.IsZero() {
		s.Tools = supervisor.FindToolFolders(w.Data.Files(app).Folder, s.Dir)
		s.Env = slices.Concat(ReleaseVariables(s.Dir, app.Bundle.Revision), s.Env)
	}
	variables, _ := secrets.SplitFiles(opened)
	s.Secrets = opened
	if app.IsFileServer() { // only its build reads the secret files
		s.Secrets = variables
	}
	for _, secret := range variables {
		s.Env = append(s.Env, w.Files.ResolvePaths(app, secret))
	}
	return s, err
}

func toWorkerSpec(app spec.App) supervisor.Spec {
	// The flags below become Restart.Settled and Health.Strict: the operator chose the restart delay or the event loop hang limit.
	customDelay, customHangLimit := app.Restart.Delay > 0 || app.Restart.Backoff > 0, app.Health.Hang > 0
	app = app.WithDefaults() // apps stored by older versions lack some defaults
	// ModeCluster passes connections to Node.js over IPC. Serves: the worker must listen. Watch: how long a new worker must stay up.
	mode := dataplane.ModeOf(app)
	s := supervisor.Spec{App: app.Name, Release: app.Release, Command: app.Command, Dir: app.Dir, Mode: mode,
		WaitReady: app.WaitReady,
		Serves:    mode != supervisor.ModeCluster && (len(app.Listen) > 0 || app.Web.IsHTTP()),
		Times: supervisor.Times{Listen: spec.Seconds(app.Timeouts.Listen), Watch: spec.Seconds(max(app.Timeouts.Watch, 0)),
			Drain: spec.Seconds(app.DrainSeconds()),
			Kill:  spec.Seconds(app.Timeouts.Kill)},
		Account: toAccount(app.Process), Restart: toRestart(app.Restart), Health: toHealth(app), Logs: toLogPolicy(app.Logs)}
	s.Account.AppID = app.Created
	s.Account.IsPreview = app.IsPreview()
	s.Account.FilterEnv = ListWithheld(app)
	// The successor waits while the only worker drains. Without HTTP, a request cannot be told from a connection that never ends.
	if app.IsLimited() &&
		!app.Web.IsHTTP() &&
		evidence.StopsFirst(app) &&
		app.Timeouts.Drain == spec.DefaultDrainSeconds {
		s.Times.Drain = spec.Seconds(spec.DefaultAloneDrainSeconds)
	}
	if app.Process.PM2 && !app.WaitReady { // PM2's timeout only bounds a reload's wait, so enforce a minimum
		s.Times.Listen = max(s.Times.Listen, supervisor.Quiet)
	}
	s.Restart.Alone, s.Restart.Settled, s.Health.Strict = app.Order == spec.OrderStopFirst, customDelay, customHangLimit
	// A Node.js app with no configured or Learned (self-opened) port may have no clients, like a queue consumer. It is Undecided: it counts
	// as ready after running for supervisor.Quiet.
	site := app.Web.IsSite() || app.Web.IsHTTP()
	s.Serves, s.Site = s.Serves || site, !app.Bundle.IsZero() && app.Web.IsSite()
	s.Undecided = app.Mode == spec.ModeAuto &&
		mode == supervisor.ModeCluster &&
		len(app.Listen)+len(app.Learned) == 0 &&
		!site
	if mode == supervisor.ModeCluster {
		s.Clients = spec.Streams(slices.Concat(app.Listen, app.Learned))
	}
	if s.Command[0] == spec.Self {
		s.Command = slices.Concat([]string{supervisor.Self}, s.Command[1:])
	}
	for k, v := range app.Env {
		s.Env = append(s.Env, k+"="+v)
	}
	slices.Sort(s.Env)
	streamAddrs := spec.Streams(app.Listen)
	s.Datagrams = mode != supervisor.ModeCluster && len(app.Listen) > 0 && len(streamAddrs) == 0
	if mode == supervisor.ModeCluster && len(streamAddrs) > 0 {
		if _, port, err := net.SplitHostPort(streamAddrs[0]); err == nil {
			s.Port, _ = strconv.Atoi(port)
		}
	}
	return s
}

// ListWithheld returns the node's variables that an app's processes do not inherit. Production gets its credentials, so a stage does not.
func ListWithheld(app spec.App) []string {
	names := slices.Clone(app.Process.FilterEnv)
	if !app.IsStaged() {
		return names
	}
	for _, c := range secrets.ListCredentials(secrets.ParseEnviron(supervisor.Foreign()), nil) {
		if !slices.Contains(app.SharedEnv, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// toAccount converts the process settings. LeaveTree spares child processes on stop; Header is the PROXY protocol version.
func toAccount(p spec.Process) supervisor.Account {
	return supervisor.Account{User: p.User, Group: p.Group, InstanceVar: p.InstanceVar, IncrementVar: p.IncrementVar,
		FilterEnv:  p.FilterEnv,
		StopSignal: p.StopSignal, StopMessage: p.StopMessage, LeaveTree: p.LeaveTree, Fork: p.Fork, PM2: p.PM2,
		Header: byte(dataplane.ProxyHeaderVersion(p)), Limits: supervisor.Limits(p.Limits)}
}

func toRestart(r spec.Restart) supervisor.Restart {
	return supervisor.Restart{Off: r.Off, StopExitCodes: r.StopExitCodes, MinUptime: spec.Seconds(r.MinUptime), Max: r.Max,
		Delay:   spec.Seconds(r.Delay),
		Timeout: spec.Seconds(r.Timeout), ReplacesRun: r.ReplacesRun,
		Backoff: spec.Seconds(r.Backoff), MaxMemory: r.MaxMemory, Cron: r.Cron, Watch: r.Watch, IgnoreWatch: r.IgnoreWatch,
		WatchDelay: spec.Seconds(r.WatchDelay)}
}

func toHealth(app spec.App) supervisor.Health {
	h := app.Health
	host := ""
	if len(app.Web.Hosts) > 0 { // many apps reject unknown host names
		host = strings.Replace(app.Web.Hosts[0], "*", "www", 1)
	}
	return supervisor.Health{Service: toService(app), Host: host, Path: h.Path, TCP: h.TCP, GRPC: h.GRPC, GRPCName: h.Service,
		Header: dataplane.ProxyHeaderVersion(app.Process).OwnHeader(), Interval: spec.Seconds(h.Interval), Timeout: spec.Seconds(h.Timeout),
		Fall: h.Fall, Rise: h.Rise, Hang: spec.Seconds(h.Hang)}
}

func toService(app spec.App) supervisor.Service {
	s := app.Service
	out := supervisor.Service{Connect: s.Connect, OnePrimary: s.HasOnePrimary(), FailsOver: app.IsReplicated()}
	switch {
	case s.IsURLCheck():
		out.URL = s.Serves
	case s.IsBuiltIn():
		out.Database = s.Serves
	default:
		out.Command = s.Serves
	}
	return out
}

func toLogPolicy(l spec.Logs) logs.Policy {
	return logs.Policy{Merge: l.Merge, FileBytes: int64(l.FileBytes), Keep: l.Keep, CapBytes: int64(l.Cap), Disabled: l.Off,
		Custom: logs.Custom{Out: l.Out, Err: l.Err, Combined: l.Both, Exact: l.Exact, Dates: l.DateFormat, JSON: l.JSON}}
}
