package dataplane

import (
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/store/spec"
)

// parsePortState reads listeners such as "shop learned open used; blog used", oldest app first. An app is a site unless it is plain.
func parsePortState(text string) portState {
	s, apps, settings := portState{port: 3000, now: time.Now()}, make(map[string]spec.App), make(map[string]string)
	for entry := range strings.SplitSeq(text, ";") {
		words := strings.Fields(entry)
		app := siteApp(words[0], spec.Web{Hosts: []string{"a.test"}})
		app.Created, app.Mode = uint64(len(apps)), spec.ModeCluster
		l := listener{listenKey: listenKey{app: app.Name}}
		effects := map[string]func(){
			"plain":      func() { app.Web = spec.Web{} },
			"stage":      func() { app.Stage = "test" },
			"stopped":    func() { app.Stopped = true },
			"replaced":   func() { app = app.WithSaved(spec.Saved{ReplacedBy: "next"}) },
			"own_port":   func() { app.Web.OwnPortOpen = true },
			"port-mode":  func() { app.Mode = spec.ModePort },
			"closed":     func() { settings[spec.SettingOwnPorts] = spec.OwnPortsClosed },
			"80":         func() { s.port = 80 },
			"udp":        func() { s.port = 0 },
			"guest":      func() { l.isBorrowed = true },
			"sites":      func() { s.sitesHave = true },
			"configured": func() { l.source, app.Listen = configured, []string{":3000"} },
			"learned":    func() { l.source = learned },
			"open":       func() { l.bound = netip.MustParseAddrPort("[::]:3000") },
			"inherited":  func() { l.isInherited = true },
			"used":       func() { l.addWorker("w", nil) },
			"127.0.0.1":  func() { l.host = "127.0.0.1" },
			"vacant":     func() { l.isVacant, l.vacantSince = true, s.now.Add(1-vacantTimeout) },
			"expired":    func() { l.isVacant, l.vacantSince = true, s.now.Add(-vacantTimeout) },
			"failed":     func() { l.fault = syscall.EADDRINUSE },
			"requested":  func() { l.wasRequested = true },
			"ready":      func() { l.hasReadyWorker = true },
		}
		for _, word := range words[1:] {
			effects[word]()
		}
		apps[app.Name], s.listeners = app, append(s.listeners, l)
	}
	delete(apps, "deleted")
	delete(apps, loopbackApp)
	s.config = &spec.Cluster{Apps: spec.NewApps(apps), Settings: settings}
	return s
}

func formatPlan(plan []decision) string {
	var entries []string
	for _, d := range plan {
		var words []string
		for word, holds := range map[string]bool{"[" + d.findBindHost("") + "]": d.wantsSocket, "guest": d.isGuest, "gone": d.isObsolete,
			"unlearn": d.unlearns} {
			if holds {
				words = append(words, word)
			}
		}
		slices.Sort(words)
		entries = append(entries, strings.Join(words, " "))
	}
	return strings.Join(entries, "; ")
}

func TestPlanPort(t *testing.T) {
	for state, want := range map[string]string{
		"shop used":                                        "[]",
		"shop used closed":                                 "[127.0.0.1]; [::1]",
		"shop used closed own_port":                        "[]",
		"shop configured closed":                           "[]",
		"api plain used closed":                            "[]",
		"blog used; shop learned":                          "guest; []",
		"blog used; shop open used":                        "guest; []",
		"blog used; shop used":                             "[]; guest",
		"blog used; api plain configured":                  "guest; []",
		"blog open used; shop learned":                     "guest; []",
		"blog learned; shop learned open used":             "[]; guest unlearn",
		"blog learned used; shop learned inherited":        "guest unlearn; []",
		"shop learned open stopped; blog used":             "gone; guest; [127.0.0.1]; [::1]",
		"shop learned stopped; blog learned used":          "gone; []",
		"shop learned stopped replaced; blog used":         "gone; []",
		"shop learned stopped; api plain used":             "gone; []",
		"shop learned used; api plain learned open used":   "guest unlearn; []",
		"deleted open; blog used":                          "gone; []",
		"test stage used":                                  "guest; [127.0.0.1]; [::1]",
		"test stage used; -loopback 127.0.0.1 failed":      "guest; ; ",
		"test stage used; shop used; -loopback 127.0.0.1":  "guest; []; gone",
		"test stage expired":                               "gone guest",
		"deleted open used; blog used":                     "guest; []",
		"test stage stopped guest; shop learned":           "guest; []",
		"test stage stopped guest":                         "gone",
		"shop learned open used; api plain open used":      "[]; []",
		"test stage udp learned":                           "",
		"shop 80 used":                                     "",
		"shop 80 open used":                                "[]",
		"shop 80 sites open used":                          "",
		"api plain open vacant":                            "[]",
		"api plain open expired":                           "gone",
		"api plain open port-mode":                         "gone",
		"api plain learned open expired":                   "[] unlearn",
		"api plain configured open expired; db plain used": "[]; []",
		"api plain learned open vacant; db plain used":     "unlearn; []",
		"shop learned open vacant; blog used":              "[]; guest",
		"shop learned open vacant; shop 127.0.0.1 used":    "unlearn; [127.0.0.1]",
		"api plain failed":                                 "gone",
		"api plain failed requested":                       "",
		"api plain failed requested ready":                 "gone",
	} {
		check(t, state, formatPlan(planPort(parsePortState(state))), want)
	}
}
