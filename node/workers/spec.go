package workers

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/dataplane"
	"meshnode/node/logs"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// SpecOf returns what the supervisor starts for an app, with the paths of this server and the values of its secrets.
func (w *Workers) SpecOf(app spec.App) (supervisor.Spec, error) {
	located, _ := w.Files.Prepared(app)
	secrets, err := w.o.Secrets(app)
	s, account := workerSpec(located), w.Files.AccountOf(app)
	s.Account.Project, s.Account.Files, s.Logs.Private = account.Project, account.Files, w.Files.Isolation().IsOn()
	if app.Process.ManagesCluster {
		s.Env = slices.Insert(s.Env, 0, "MESHNODE_DATA_DIR="+w.o.Folder)
	}
	if !app.Bundle.IsZero() {
		s.Tools = supervisor.FindToolFolders(w.Files.Files(app).Folder, s.Dir)
		s.Env = slices.Concat(ReleaseVariables(s.Dir, app.Bundle.Revision), s.Env)
	}
	for _, secret := range secrets {
		s.Env = append(s.Env, w.Files.Located(app, secret))
	}
	return s, err
}

// workerSpec translates the configuration's app into what the supervisor starts.
func workerSpec(app spec.App) supervisor.Spec {
	settled, strict := app.Restart.Delay > 0 || app.Restart.Backoff > 0, app.Health.Hang > 0
	app = app.WithDefaults() // an app that an older release wrote has not all of them
	mode := dataplane.ModeOf(app)
	s := supervisor.Spec{App: app.Name, Release: app.Release, Command: app.Command, Dir: app.Dir, Mode: mode,
		WaitReady: app.WaitReady,
		Serves:    mode != supervisor.ModeCluster && (len(app.Listen) > 0 || app.Web.HTTP()),
		Times: supervisor.Times{Listen: spec.Seconds(app.Timeouts.Listen), Watch: spec.Seconds(max(app.Timeouts.Watch, 0)), Drain: spec.Seconds(app.Timeouts.Drain),
			Kill: spec.Seconds(app.Timeouts.Kill)},
		Account: accountOf(app.Process), Restart: restartOf(app.Restart), Health: healthOf(app), Logs: logsOf(app.Logs)}
	s.Account.AppID = app.Created
	if app.Process.PM2 && !app.WaitReady { // there it is how long a reload waits, and no worker has to listen by then
		s.Times.Listen = max(s.Times.Listen, supervisor.Quiet)
	}
	s.Restart.Alone, s.Restart.Settled, s.Health.Strict = app.Order == spec.OrderStopFirst, settled, strict
	// A Node app that never listened may be one that serves nobody, such as a consumer of a queue.
	site := app.Web.IsSite() || app.Web.HTTP()
	s.Serves, s.Site = s.Serves || site, !app.Bundle.IsZero() && app.Web.IsSite()
	s.Undecided = app.Mode == spec.ModeAuto && mode == supervisor.ModeCluster && len(app.Listen)+len(app.Learned) == 0 && !site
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
	streams := spec.Streams(app.Listen)
	s.Datagrams = mode != supervisor.ModeCluster && len(app.Listen) > 0 && len(streams) == 0
	if mode == supervisor.ModeCluster && len(streams) > 0 {
		if _, port, err := net.SplitHostPort(streams[0]); err == nil {
			s.Port, _ = strconv.Atoi(port)
		}
	}
	return s
}

func accountOf(p spec.Process) supervisor.Account {
	return supervisor.Account{User: p.User, Group: p.Group, InstanceVar: p.InstanceVar, IncrementVar: p.IncrementVar, FilterEnv: p.FilterEnv,
		StopSignal: p.StopSignal, StopMessage: p.StopMessage, LeaveTree: p.LeaveTree, Fork: p.Fork, PM2: p.PM2, Header: byte(dataplane.HeaderOf(p)), Limits: supervisor.Limits(p.Limits)}
}

func restartOf(r spec.Restart) supervisor.Restart {
	return supervisor.Restart{Off: r.Off, StopExitCodes: r.StopExitCodes, MinUptime: spec.Seconds(r.MinUptime), Max: r.Max, Delay: spec.Seconds(r.Delay),
		Timeout: spec.Seconds(r.Timeout), ReplacesRun: r.ReplacesRun,
		Backoff: spec.Seconds(r.Backoff), MaxMemory: r.MaxMemory, Cron: r.Cron, Watch: r.Watch, IgnoreWatch: r.IgnoreWatch, WatchDelay: spec.Seconds(r.WatchDelay)}
}

func healthOf(app spec.App) supervisor.Health {
	h := app.Health
	host := ""
	if len(app.Web.Hosts) > 0 { // many programs answer for their own names alone
		host = strings.Replace(app.Web.Hosts[0], "*", "www", 1)
	}
	return supervisor.Health{Service: serviceOf(app.Service), Host: host, Path: h.Path, TCP: h.TCP, GRPC: h.GRPC, GRPCName: h.Service, Header: dataplane.HeaderOf(app.Process).OwnHeader(), Interval: spec.Seconds(h.Interval), Timeout: spec.Seconds(h.Timeout), Fall: h.Fall, Rise: h.Rise, Hang: spec.Seconds(h.Hang)}
}

func serviceOf(s spec.Service) supervisor.Service {
	out := supervisor.Service{Connect: s.Connect, OnePrimary: s.HasOnePrimary()}
	switch {
	case s.ServesURL():
		out.URL = s.Serves
	case s.IsBuiltIn():
		out.Database = s.Serves
	default:
		out.Command = s.Serves
	}
	return out
}

func logsOf(l spec.Logs) logs.Policy {
	return logs.Policy{Merge: l.Merge, FileBytes: int64(l.FileBytes), Keep: l.Keep, CapBytes: int64(l.Cap), Disabled: l.Off,
		Custom: logs.Custom{Out: l.Out, Err: l.Err, Combined: l.Both, Exact: l.Exact, Dates: l.DateFormat, JSON: l.JSON}}
}
