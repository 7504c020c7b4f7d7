package identity

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// outlines parses an app list like "migrate web@shop.test". An app named migrate is a step; name@host is a site with state.
func outlines(text string) (apps []api.Outline) {
	for word := range strings.FieldsSeq(text) {
		name, host, isSite := strings.Cut(word, "@")
		app := api.Outline{Name: name, Sites: strings.Fields(host), Program: name, HasState: isSite}
		if name == "migrate" {
			app.Kind = api.KindStep
		}
		apps = append(apps, app)
	}
	return apps
}

func claimOf(origins, pkg, apps string) Claim {
	c := Claim{Source: spec.Source{Origins: strings.Fields(origins), Package: pkg}, Apps: outlines(apps)}
	for _, app := range c.Apps {
		if c.AllNames = append(c.AllNames, app.Name); c.Source.MainApp == "" && app.Kind == "" {
			c.Source.MainApp = app.Name
		}
	}
	return c
}

func TestWhichProjectAFolderIs(t *testing.T) {
	const repository, same, other = "git.test/team/shop /home/ann/shop", "migrate web@shop.test", "migrate web@blog.test"
	const matched, separate, ambiguous = "shop: [migrate web]", "blog: [blog/migrate blog/web]", "-project shop"
	shop := api.Project{Name: "shop", Recorded: true, Apps: outlines(same), Source: claimOf(repository, "shop", same).Source}
	named := func(c Claim, name string, byFlag bool) Claim { c.Name, c.ByFlag = name, byFlag; return c }
	for name, c := range map[string]struct {
		claim Claim
		want  string
	}{
		"a fresh clone":               {claimOf("git.test/team/shop /ci/1", "shop", same), matched},
		"a host alias of ssh":         {claimOf("work/22/Team/Shop /ci/1", "shop", same), matched},
		"a clone of one starter":      {claimOf("git.test/team/shop /ci/1", "shop", other), "would lose shop.test"},
		"a clone without hosts":       {claimOf("git.test/team/shop /ci/1", "shop", "migrate web"), "would lose shop.test"},
		"a clone with the key":        {named(claimOf("git.test/team/shop /ci/1", "shop", other), "shop", false), ambiguous},
		"that path at another host":   {claimOf("lab.test/team/shop /ci/1", "shop", other), ambiguous},
		"a new host, the same folder": {claimOf(repository, "shop", other), matched},
		"an archive without git":      {claimOf("/ci/1", "shop", same), matched},
		"a fork":                      {claimOf("git.test/ann/shop /ci/1", "shop", same), matched},
		"a renamed package":           {claimOf(repository, "store", same), matched},
		"a renamed site":              {claimOf(repository, "shop", "store@shop.test migrate"), "shop: [store migrate] map[store:web]"},
		"another repository":          {claimOf("git.test/team/blog /ci/1", "", other), separate},
		"the same folder in CI":       {claimOf("git.test/team/blog /home/ann/shop", "", other), separate},
		"the same template":           {claimOf("git.test/team/blog /ci/1", "shop", other), separate},
		"another customer's shop":     {claimOf("git.test/other/shop /ci/blog", "shop", other), separate},
		"another package":             {claimOf("/ci/1", "@team/blog", "migrate web"), separate},
		"only a step in common":       {claimOf("/src/blog", "", "migrate blog"), "blog: [blog/migrate blog]"},
		"a renamed repository":        {claimOf("git.test/team/store /ci/1", "shop", same), ambiguous},
		"a copy with another host":    {claimOf("/ci/1", "shop", other), ambiguous},
		"other names and hosts":       {claimOf(repository, "shop", "migrate store@store.test"), ambiguous},
		"the flag":                    {named(claimOf("git.test/team/store /ci/1", "", other), "shop", true), matched},
		"the flag for a second one":   {named(claimOf(repository, "shop", other), "blog", true), separate},
		"a key that was copied":       {named(claimOf("git.test/team/blog /ci/1", "", other), "shop", false), ambiguous},
		"a key that was added":        {named(claimOf(repository, "shop", same), "store", false), "write project: shop"},
	} {
		id, err := Identify(c.claim, api.Projects{Projects: []api.Project{shop}})
		var names []string
		for _, app := range c.claim.AllNames {
			names = append(names, id.NameOf(app))
		}
		got := strings.TrimSuffix(fmt.Sprint(id.Project, ": ", names, " ", id.Renamed), " map[]")
		if (err != nil && !strings.Contains(err.Error(), c.want)) ||
			(err == nil && got != c.want) {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, c.want)
		}
	}
}

func TestFolderThatAnOlderVersionHasLeft(t *testing.T) {
	all := api.Projects{Folders: []string{"web"}}
	if id, err := Identify(claimOf("/src/site", "", "web"), all); err != nil || id.Project != "web" {
		t.Errorf("a folder that says nothing of itself: got %q, %v", id.Project, err)
	}
	if _, err := Identify(claimOf("git.test/team/blog", "", "web"), all); err == nil || !strings.Contains(err.Error(), "-project web") {
		t.Errorf("a repository of another name: got %v", err)
	}
}

func TestFoldersThatLookAlike(t *testing.T) {
	const repository, shop, blog = "git.test/team/shop /ci", "migrate web@shop.test", "migrate web@blog.test"
	project := func(origins, pkg, apps string, recorded bool, change func([]api.Outline)) api.Project {
		p := api.Project{Name: "shop", Recorded: recorded, Apps: outlines(apps), Source: claimOf(origins, pkg, apps).Source}
		if change != nil {
			change(p.Apps)
		}
		return p
	}
	otherFile, otherBot := claimOf(repository, "shop", blog), claimOf(repository, "shop", "globex")
	otherFile.Source.File, otherBot.Apps[0].Program = "blog.yaml", "acme"
	testCopy, renamed := claimOf(repository, "shop", "copy@shop.test"), claimOf(repository, "shop", "store")
	testCopy.Source.File, renamed.Apps[0].Program = "test.yaml", "web"
	confirmed := renamed
	confirmed.Name, confirmed.ByFlag = "shop", true
	hostByFlag := project(repository, "shop", "web@shop.test", true, func(apps []api.Outline) { apps[0].HostsByFlag = true })
	for name, c := range map[string]struct {
		project api.Project
		claim   Claim
		want    string
	}{
		"one folder of CI, before the record": {project("/ci", "", shop, false, nil), claimOf("/ci", "blog", blog), "a different project"},
		"one folder of CI, without packages":  {project("/ci", "", shop, true, nil), claimOf("/ci", "", blog), "a different project"},
		"a second file with the same address": {project(repository, "shop", shop, true, nil), testCopy, "a different project"},
		"a rename without the flag's host":    {hostByFlag, renamed, "a different project"},
		"that rename with -project":           {hostByFlag, confirmed, "map[store:web]"},
		"one subfolder of two repositories": {project("git.test/team/shop/api", "api", shop, true, nil),
			claimOf("git.test/team/blog/api", "api", shop), "a different project"},
		"a second app file":             {project(repository, "shop", shop, true, nil), otherFile, "a different project"},
		"one program for two customers": {project(repository, "shop", "acme", true, nil), otherBot, "a different project"},
		"a renamed repository without a host": {project(repository, "", "bot", false, nil), claimOf("git.test/team/bot /ci", "", "bot"),
			"a different project"},
		"a new folder and a new host": {project("/ci/1", "", shop, false, nil), claimOf("/ci/2", "", blog), "a different project"},
		"an app named like a project": {project(repository, "shop", shop, true, nil), claimOf("git.test/team/blog", "blog", "shop"),
			"blog/shop"},
		"a rename after its rollback": {
			project(repository, "shop", "store@shop.test web@shop.test", true, func(apps []api.Outline) { apps[0].Stopped = true }),
			claimOf(repository, "shop", "store@shop.test"), "map[store:web]"},
		"a dropped app that came from CI": {project(repository, "", "cron web@shop.test", false, func(apps []api.Outline) {
			apps[0].From, apps[1].From, apps[1].Earlier = "/workspace", "git.test/team/shop", spec.Origins{"/workspace"}
		}), claimOf(repository, "", "web@shop.test"), "map[web:web] map[] <nil>"},
	} {
		id, err := Identify(c.claim, api.Projects{Projects: []api.Project{c.project}})
		if got := fmt.Sprint(id.Names, id.Renamed, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s; want %s", name, got, c.want)
		}
	}
}

func TestPackageNameDoesNotClaimALeftFolder(t *testing.T) {
	id, err := Identify(claimOf("git.test/team/blog", "@team/api", "web"), api.Projects{Folders: []string{"api"}})
	if err != nil || id.Project != "blog" {
		t.Errorf("got %q, %v; want blog", id.Project, err)
	}
}
