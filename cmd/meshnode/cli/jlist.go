package cli

import (
	"flag"
	"strconv"
	"time"

	"meshnode/node/portable/api"
)

// jlistVerb defines "meshnode jlist", PM2's name for list -json. It adds the PM2 fields that existing scripts expect.
func jlistVerb() verb {
	return verb{
		name: "jlist", aliases: []string{"prettylist"}, args: "[app|namespace|/regex/]...",
		brief: "the same as list -json, with PM2's fields", examples: []string{"meshnode jlist"},
		more: []string{"Adds the PM2 fields that scripts use most: name, pm_id, monit and pm2_env."},
		declare: func(fs *flag.FlagSet) action {
			t, node := declareTarget(fs), declareNode(fs)
			t.json, t.likePM2 = true, true
			return t.list(node)
		},
	}
}

// pm2Worker is a worker with the fields that PM2 scripts expect.
type pm2Worker struct {
	api.WorkerStatus
	Name  string   `json:"name"`  // name of the app
	PMID  uint64   `json:"pm_id"` // the app's id, which commands accept
	Monit pm2Monit `json:"monit"`
	Env   pm2Env   `json:"pm2_env"`
}

type pm2Monit struct {
	Memory uint64  `json:"memory"` // bytes
	CPU    float64 `json:"cpu"`    // 100 = one core
}

type pm2Env struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace"`
	Status    string `json:"status"` // online, launching, stopping, stopped, errored or waiting restart
	ExecMode  string `json:"exec_mode"`
	Restarts  uint64 `json:"restart_time"`
	Since     int64  `json:"pm_uptime"` // in milliseconds of Unix time
	Instance  int    `json:"NODE_APP_INSTANCE"`
}

func toPM2Workers(workers []api.WorkerStatus, now time.Time) []pm2Worker {
	out := []pm2Worker{}
	for _, w := range workers {
		slot, _ := strconv.Atoi(w.Worker)
		p := pm2Worker{WorkerStatus: w, Name: w.App, PMID: w.ID, Monit: pm2Monit{w.Memory, w.CPU},
			Env: pm2Env{Name: w.App, Namespace: w.Namespace,
				Status: pm2Status(w.Status), ExecMode: "fork_mode", Restarts: w.Restarts, Instance: slot,
				Since: now.Add(-time.Duration(w.Uptime * float64(time.Second))).UnixMilli()}}
		if w.Mode == "cluster" {
			p.Env.ExecMode = "cluster_mode"
		}
		if w.Namespace == "" {
			p.Env.Namespace = "default"
		}
		out = append(out, p)
	}
	return out
}

func pm2Status(status string) string {
	switch status {
	case "ready", api.WorkerStandby:
		return "online"
	case "starting":
		return "launching"
	case "draining":
		return "stopping"
	case "backoff":
		return "waiting restart"
	case "failed":
		return "errored"
	}
	return status
}
