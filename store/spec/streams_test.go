package spec

import "testing"

func TestOnlyNewProjectsMoveStreamsByDefault(t *testing.T) {
	site := func(name, project string) App {
		app := App{Name: name}
		app.Project, app.Web.Hosts = project, []string{name + ".test"}
		return app
	}
	c := &Cluster{Apps: NewApps(map[string]App{"old": site("old", "shop")})}
	c.Apps = c.Apps.With("chat", c.ApplyStreamDefault(site("chat", "chat")))
	on, off := site("old", "shop"), site("chat", "chat")
	on.Balance.MoveStreams, off.Balance.MoveStreams = MoveStreamsOn, MoveStreamsOff
	for name, tc := range map[string]struct {
		app  App
		want bool
	}{
		"an existing app":            {site("old", "shop"), false},
		"a new app of its project":   {site("admin", "shop"), false},
		"a new project":              {site("blog", "blog"), true},
		"its next deploy":            {site("chat", "chat"), true},
		"an existing app that asks":  {on, true},
		"a new one that says it not": {off, false},
	} {
		if got := c.ApplyStreamDefault(tc.app).MovesStreams(); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
