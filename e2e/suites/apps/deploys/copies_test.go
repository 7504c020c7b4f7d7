package deploys

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

// The test waits up to a minute for the first copy.
func TestHourlyCopyBringsFilesBack(t *testing.T) {
	p, nodes := newProject(t, 3, "name: wiki, script: server.js, total: 1, on: { node: h3 }, shared_paths: [uploads]")
	home := nodes[2]
	p.Release("1", 0, "-settle", "0")
	// Servers look for new data at each full minute. One that saw only a part of it would copy the rest an hour later.
	lab.Eventually(t, time.Minute, func() error { return suite.AtLeast(50, time.Now().Second()) })
	const fill = `mkdir -p uploads/all/2027 && cd uploads/all && echo ann >2027/a.jpg && echo bob >2027/b.jpg && echo first >notes &&
		python3 -c "import sqlite3; c = sqlite3.connect('app.db'); c.executescript('create table t (n); insert into t values (7)')"`
	p.N.Must("exec", "wiki", "--", "sh", "-c", "mkdir data && echo order >data/orders.json && "+fill)
	at := awaitCopy(t, p.N)
	show := func(script string) lab.Result { return p.N.Must("exec", "wiki", "--", "sh", "-c", script) }

	show(`cd uploads/all && rm -r 2027 && echo second >notes && echo carl >c.jpg &&
		python3 -c "import sqlite3; c = sqlite3.connect('app.db'); c.executescript('delete from t')"`)
	project.ExpectText(t, p.N.Must("data", "restore", "wiki", "-at", at, "/uploads/all/2027/a.jpg"), "restored 1 file")
	project.ExpectText(t, show("cd uploads/all; echo $(ls 2027; cat 2027/a.jpg notes)"), "a.jpg ann second")
	expectCode(t, p.N.Run("data", "restore", "wiki", "-at", at, "uploads/never"), 1, "has no uploads/never")
	expectCode(t, p.N.Run("data", "restore", "wiki", "-at", "2h"), 1, "no copy from before")
	all := p.N.Must("data", "restore", "wiki", "-at", at)
	project.ExpectText(t, show("cd uploads/all; echo $(cat 2027/b.jpg notes c.jpg)"), "bob second carl")
	aside := regexp.MustCompile(`/\S+/app\.db`).FindString(all.Err)
	fixture.RunShell(t, filepath.Dir(aside), `grep -x first notes &&
		python3 -c "import sqlite3; assert sqlite3.connect('app.db').execute('select n from t').fetchall() == [(7,)]"`)

	home.AwaitDataRecord("uploads", true)
	home.Kill()
	fixture.RunShell(t, "/", "rm -r "+home.Dir)
	suite.AwaitMember(t, p.N, "h3", "failed", time.Minute)
	p.N.Must("force-leave", "h3")
	project.ExpectText(t, p.N.Must("status"), "meshnode data restore wiki;")
	p.N.Must("data", "restore", "wiki")
	project.ExpectText(t, show("echo $(cat uploads/all/2027/* data/orders.json)"), "ann bob order")
}

// awaitCopy returns the time of the last copy.
func awaitCopy(t *testing.T, n *lab.Node) (moment string) {
	t.Helper()
	lastRE := regexp.MustCompile(`(?m)^h3 +h1 .* (\S+ \S+) UTC$`)
	lab.Eventually(t, 90*time.Second, func() error {
		listed := n.Must("data", "list", "wiki").Out
		match := lastRE.FindStringSubmatch(listed)
		if match == nil {
			return fmt.Errorf("there is no copy: %s", listed)
		}
		moment = match[1] + " UTC"
		return nil
	})
	return moment
}

func TestOneServerSaysThatFilesHaveNoSecondCopy(t *testing.T) {
	p, _ := newProject(t, 1, "name: wiki, script: server.js, total: 1, shared_paths: [uploads]")
	p.Release("1", 0, "-settle", "0")
	if strings.Contains(p.N.Must("status").Out, "second copy") {
		t.Error("it misses a copy of nothing")
	}
	p.ExpectAnswer(3000, "/write", "1")
	suite.AwaitOutput(t, p.N, "no second copy", "status")
}
