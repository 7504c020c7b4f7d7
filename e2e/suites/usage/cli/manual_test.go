package cli

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/manual"
)

// testedElsewhere lists the manual's commands that need more than one server with two apps, by the test that runs them.
var testedElsewhere = map[string][]string{
	"TestServersPage": {
		"meshnode unstartup",
		"meshnode server add root@web-1 root@web-2 root@web-3",
		"meshnode server add root@web-4",
		"MESHNODE_KEY=mk1-... meshnode -join 10.0.0.1:7946",
		"MESHNODE_TOKEN=mt1-... meshnode -join 10.0.0.1:7946",
		"meshnode -join 10.0.0.1:7946",
		"meshnode admit ABCD-EFGH-JKLM",
		"MESHNODE_KEY=mk1-... meshnode server setup -join 10.0.0.1:7946",
		"meshnode server upgrade",
		"meshnode drain web-2",
		"meshnode drain -undo web-2",
		"meshnode server remove web-3",
		"meshnode leave",
		"meshnode server remove web-1",
		"meshnode force-leave <server>",
		"meshnode recover",
		"meshnode recover -lost web-1,web-3",
		"meshnode -join web-2",
	},
	"TestTaskPages": {
		"meshnode deploy -host shop.example.com",
		"meshnode deploy apps/api",
		"meshnode dashboard",
		"meshnode routes",
		"meshnode set notify=https://hooks.slack.com/services/T000/B000/XXXX",
		"meshnode set address=10.0.0.100",
		"meshnode set acme_dns=/etc/meshnode/txt",
		"MESHNODE_KEY=mk1-... meshnode -join 10.0.0.1:7946 -temporary",
		"meshnode deploy -n scale ...",
		"meshnode status -addr web-1:7946 -cert alice.pem",
		"meshnode context add prod ssh://root@web-1 ssh://root@web-2",
		"meshnode context use test",
		"meshnode context add prod web-1 web-2 -cert ci.pem",
		"printenv CERTIFICATE | meshnode context add prod web-1 web-2 -cert -",
		"meshnode deploy",
		"meshnode change shop -secret-env STRIPE_KEY",
		"meshnode change shop -secret-env NAME-",
		"meshnode data list shop",
		"meshnode data restore shop",
		"meshnode data restore shop backup.snap",
		"meshnode data forget shop",
	},
	"TestPagesOfPreviewsAndHosts": {
		"meshnode deploy -preview pr-12",
		"meshnode preview ...",
		"STRIPE_KEY=sk_test_... meshnode preview set -secret-env STRIPE_KEY",
		"meshnode host ...",
		"meshnode operator create -role previews ...",
		"meshnode operator create -role hosts ...",
	},
	"TestPullRequestGetsAPreview": {"meshnode reload report-pr-12"},
	"TestAppAddsADomainAtASignup": {"MESHNODE_CERT=$(cat signup.pem) meshnode change shop -secret-env MESHNODE_CERT"},
	"TestUpgradeAndConversion": {
		"meshnode set isolation=on",
		"ssh root@web-1 meshnode isolate",
		"ssh root@web-2 meshnode isolate",
		"ssh root@web-3 meshnode isolate",
		"meshnode drain -yes web-2 && meshnode drain -yes web-3",
		"meshnode drain -undo web-2 && meshnode drain -undo web-3",
	},
	"TestTutorial": {"meshnode db create postgres", "meshnode db replicate", "meshnode startup -- -join 10.0.0.1:7946"},

	"TestSnapshotIsCompleteAndShowsNothing": {"meshnode snapshot decrypt backup.snap ..."},

	"TestRedisSurvivesItsServer":           {"meshnode server reboot"},
	"TestOldProjectsStopOnceAtTheirDeploy": {"meshnode deploy -isolate"},
	"TestRunPutsItsAppOnce":                {"meshnode run server.js"},
	"TestSmallThirdServer":                 {"meshnode -no-workers -join 10.0.0.1:7946"},
	"TestReleaseGetsTheNodeThatItAsksFor":  {"meshnode set node_mirror=https://mirror.example.com/node"},
	"TestCallsThatTheKernelLacks":          {"meshnode kill"},
	"TestServersLeaveByName":               {"meshnode leave <server>"},
}

// findEntry returns the entry of testedElsewhere for a command, or "". An entry that ends with " ..." leaves out further flags.
func findEntry(command string) string {
	for _, entries := range testedElsewhere {
		for _, entry := range entries {
			start, isShortened := strings.CutSuffix(entry, " ...")
			if command == entry || (isShortened && strings.HasPrefix(command, start)) {
				return entry
			}
		}
	}
	return ""
}

var (
	manualChanges = regexp.MustCompile(`meshnode (start|stop|delete|scale|change|rollback|serve)`)
	codeBlock     = regexp.MustCompile("(?s)```.*?```")
)

// manualTask is the commands under one heading of a page, in their order.
type manualTask struct {
	page     string
	commands []string
}

var manualHeading = regexp.MustCompile(`(?m)^##+ `)

// readManualTasks leaves out the commands that other tests run, and checks that those tests exist.
func readManualTasks(t *testing.T) (tasks []manualTask) {
	pages, err := filepath.Glob("../../../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	seen := make(map[string]bool)
	for _, page := range append(pages, "../../../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(page)
		if slices.Contains(manual.ServicePages, name) ||
			isTutorial(name) ||
			name == "databases.md" ||
			name == "replicas.md" {
			text = codeBlock.ReplaceAll(text, nil) // TestServiceExamples and the suite tutorial follow these pages
		}
		for _, section := range manualHeading.Split(string(text), -1) {
			commands := slices.DeleteFunc(manual.ListCommands(section), func(c string) bool {
				entry := findEntry(c)
				seen[entry] = true
				return entry != "" || hasOwnProject(name)
			})
			if len(commands) > 0 {
				tasks = append(tasks, manualTask{page, commands})
			}
		}
	}
	tests := readTestSources(t)
	for name, entries := range testedElsewhere {
		for _, entry := range entries {
			if !seen[entry] || !strings.Contains(tests, "func "+name+"(") {
				t.Errorf("%q is not in the manual any more, or there is no %s", entry, name)
			}
		}
	}
	return tasks
}

// The commands of each task work as written and in their order. A task begins on a server that runs two apps.
func TestManualCommands(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	tasks := readManualTasks(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	dir, bin := t.TempDir(), t.TempDir()
	if err := os.Symlink(lab.Binary(t), filepath.Join(bin, "meshnode")); err != nil {
		t.Fatal(err)
	}
	app, err := os.ReadFile(lab.App(t, "plain.js"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"server.js": string(app), "api.js": strings.ReplaceAll(string(app), "3000", "3001"), "consumer.js": "setInterval(() => {}, 1000)", "report.js": "",
		"nginx.conf":               "http { server { server_name shop.test; location / { proxy_pass http://127.0.0.1:3000; } } }\n",
		"dist/index.html":          "home",
		"shop/ecosystem.config.js": "module.exports = { apps: [{ script: '../server.js', env_production: { PORT: 3002 } }] }"} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	lab.SelfSigned(t, dir, "shop.test")
	for from, to := range map[string]string{"cert.pem": "fullchain.pem", "key.pem": "privkey.pem"} {
		if err := os.Rename(filepath.Join(dir, from), filepath.Join(dir, to)); err != nil {
			t.Fatal(err)
		}
	}
	top, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	// Adapt the commands: use this server's names, dry-run make, interrupt logs -f, and add prerequisites.
	adapt := strings.NewReplacer("/etc/nginx", "nginx.conf", "web-2", "h1", "make ", "make -n -C "+top+" ", "meshnode logs -f",
		"timeout --preserve-status -s INT 2 meshnode logs -f", " ...", " server.js",
		"meshnode start ecosystem", "cd shop && meshnode start ecosystem", "meshnode rollback", "meshnode reload api && meshnode rollback")
	next := fixture.Another(t, "meshnode-next")
	placeholders := strings.NewReplacer("<app>", "api", "<command>", "deploy", "<binary>", next, "<path on the server>", next,
		"reload migrate", "reload api", "stop backup", "stop api", "purge shop", "purge api",
		"change shop -i", "change api -i",
		"meshnode exec shop -- rm -r PATH", "mkdir -m 777 data data/old && meshnode exec api -- rm -r data/old && rmdir data",
		"meshnode init", "rm -f meshnode.yaml; meshnode init") // import has written one
	run := func(line string) ([]byte, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		sh := exec.CommandContext(ctx, "sh", "-c", line)
		sh.Dir, sh.WaitDelay = dir, time.Second
		sh.Env = append(os.Environ(), "MESHNODE_DATA_DIR="+n.Dir, "PATH="+bin+":"+os.Getenv("PATH"))
		return sh.CombinedOutput()
	}
	const noApps, twoApps = "no apps", "two apps"
	state := noApps
	for _, task := range tasks {
		script, wanted := strings.Join(task.commands, "\n"), twoApps
		if strings.Contains(script, "meshnode start") {
			wanted = noApps
		}
		if state != wanted {
			n.Run("delete", "all")
		}
		if state != wanted && wanted == twoApps {
			out, err := run("meshnode start -n api -i 1 -settle 0 api.js && meshnode start -i 1 -settle 0 server.js")
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		}
		for _, c := range task.commands {
			out, err := run(adapt.Replace(placeholders.Replace(c)))
			t.Logf("%s\n%s", c, out)
			if err != nil {
				t.Errorf("%s: %s: %v\n%s", task.page, c, err, out)
			}
		}
		state = wanted
		if manualChanges.MatchString(script) {
			state = "changed"
		}
	}
}

// readTestSources returns the concatenated test files of all suites.
func readTestSources(t *testing.T) string {
	t.Helper()
	names, err := filepath.Glob("../../*/*/*_test.go")
	long, longErr := filepath.Glob("../../../long/*/*_test.go")
	if err = errors.Join(err, longErr); err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, name := range slices.Concat(names, long) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
