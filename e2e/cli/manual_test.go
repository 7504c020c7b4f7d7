package cli

import (
	"cmp"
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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
)

// testedElsewhere maps the manual's commands that need more than one server with two apps to the tests that run them.
var testedElsewhere = map[string]string{
	"meshnode run server.js":                                               "TestRunPutsItsAppOnce",
	"MESHNODE_KEY=mk1-... meshnode -join 10.0.0.1:7946":                    "TestFourthServerServes",
	"MESHNODE_TOKEN=mt1-... meshnode -join 10.0.0.1:7946":                  "TestServersWithoutTheKey",
	"meshnode -join 10.0.0.1:7946":                                         "TestServersWithoutTheKey",
	"meshnode admit ABCD-EFGH-JKLM":                                        "TestServersWithoutTheKey",
	"meshnode -no-workers -join 10.0.0.1:7946":                             "TestSmallThirdServer",
	"meshnode status -addr web-1:7946 -cert alice.pem":                     "TestWhoMayDoWhat",
	"meshnode context add prod web-1 web-2 -cert ci.pem":                   "TestContextFromElsewhere",
	"meshnode context add prod ssh://root@web-1 ssh://root@web-2":          "TestSSHIsEnough",
	"printenv CERTIFICATE | meshnode context add prod web-1 web-2 -cert -": "TestContextFromElsewhere",
	"meshnode dashboard":                                                   "TestDashboardWantsItsKey",
	"meshnode set notify=https://hooks.slack.com/services/T000/B000/XXXX":  "TestEventsOfANight",
	"meshnode context use test":                                            "TestContextFromElsewhere",
	"meshnode startup -- -join 10.0.0.1:7946":                              "TestTutorial",
	"meshnode set isolation=on":                                            "TestUpgradeAndConversion",
	"meshnode server add root@web-1 root@web-2 root@web-3":                 "TestInterruptedAdd",
	"meshnode server add root@web-4":                                       "TestAddAndRemove",
	"meshnode server remove web-3":                                         "TestAddAndRemove",
	"ssh root@web-1 meshnode isolate":                                      "TestUpgradeAndConversion",
	"ssh root@web-2 meshnode isolate":                                      "TestUpgradeAndConversion",
	"ssh root@web-3 meshnode isolate":                                      "TestUpgradeAndConversion",
	"meshnode drain -yes web-2 && meshnode drain -yes web-3":               "TestUpgradeAndConversion",
	"meshnode drain -undo web-2 && meshnode drain -undo web-3":             "TestUpgradeAndConversion",
	"meshnode db create postgres":                                          "TestTutorial",
	"meshnode db replicate":                                                "TestTutorial",
	"meshnode routes":                                                      "TestFailingRouteIsNamed",
	"meshnode server upgrade":                                              "TestUpgradeAndConversion",

	"meshnode server remove web-1":                                 "TestLostServerIsReplaced",
	"meshnode data restore shop backup.snap":                       "TestLostFilesAreMissedUntilTheyAreRestored",
	"meshnode data forget shop":                                    "TestOnlyAnAppMayEmptyItsFolder",
	"meshnode unstartup":                                           "TestTutorial",
	"meshnode force-leave <server>":                                "TestServerThatMissesARestartIsReported",
	"meshnode set address=10.0.0.100":                              "TestAddressFollowsTheLivingServers",
	"meshnode set acme_dns=/etc/meshnode/txt":                      "TestWildcardCertificate",
	"meshnode deploy":                                              "TestDeploy",
	"meshnode deploy -canary 10%":                                  "TestCanary",
	"meshnode promote shop":                                        "TestCanary",
	"meshnode split <project>":                                     "TestMergedProjectsAreSplit",
	"meshnode deploy -host shop.example.com":                       "TestKinds",
	"meshnode deploy apps/api":                                     "TestUnbuiltProjects",
	"meshnode set node_mirror=https://mirror.example.com/node":     "TestReleaseGetsTheNodeThatItAsksFor",
	"meshnode kill":                                                "TestCallsThatTheKernelLacks",
	"meshnode leave":                                               "TestLogsDescribeLeave",
	"meshnode leave <server>":                                      "TestServersLeaveByName",
	"MESHNODE_KEY=mk1-... meshnode -join 10.0.0.1:7946 -temporary": "TestTemporaryServersGoAtOnce",
	`meshnode deploy -n scale -total 1 -env MAX=5 \`:               "TestJobFollowsTheLoad",
	"meshnode recover":                                             "TestMajorityLostForGood",
	"meshnode recover -lost web-1,web-3":                           "TestMajorityLostForGood",
	"meshnode -join web-2":                                         "TestMajorityLostForGood",
	"meshnode drain web-2":                                         "TestDrainAndLeave",
	"meshnode drain -undo web-2":                                   "TestDrainAndLeave",
	"meshnode change shop -secret-env STRIPE_KEY":                  "TestTutorial",
	"meshnode change shop -secret-env NAME-":                       "TestSecretsOutlastAShellWithoutThem",
}

var (
	manualSpan    = regexp.MustCompile("`((?:[A-Z_]+=\\S+ )*meshnode [^`]+)`")
	manualChanges = regexp.MustCompile(`meshnode (start|stop|delete|scale|change|rollback|serve)`)
	codeBlock     = regexp.MustCompile("(?s)```.*?```")
	manualNotes   = regexp.MustCompile(`\s+#.*|\s{3,}.*`)
)

// manualCommands returns the command lines on a page, except the server setup block, which TestTutorial runs.
func manualCommands(page string) (out []string) {
	kind, lastProse := "", ""
	for line := range strings.SplitSeq(page, "\n") {
		fence, isFence := strings.CutPrefix(line, "```")
		switch {
		case isFence && kind == "":
			kind = fence + " "
		case isFence:
			kind = ""
		case kind == "":
			for _, m := range manualSpan.FindAllStringSubmatch(line, -1) {
				out = append(out, m[1])
			}
			lastProse = cmp.Or(line, lastProse)
		case strings.HasPrefix(lastProse, "As root on every server"), strings.HasPrefix(line, "#"):
		case kind == "sh " || strings.HasPrefix(line, "meshnode "):
			out = append(out, manualNotes.ReplaceAllString(line, ""))
		}
	}
	return out
}

// manualTask is the commands under one heading of a page, in their order.
type manualTask struct {
	page     string
	commands []string
}

var manualHeading = regexp.MustCompile(`(?m)^##+ `)

// readManualTasks leaves out the commands that other tests run, and checks that those tests exist.
func readManualTasks(t *testing.T) (tasks []manualTask) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	seen := make(map[string]bool)
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(page)
		if slices.Contains(suite.ServicePages, name) || isTutorial(name) || name == "databases.md" || name == "replicas.md" {
			text = codeBlock.ReplaceAll(text, nil) // TestServiceExamples and the suite tutorial follow these pages
		}
		for _, section := range manualHeading.Split(string(text), -1) {
			commands := slices.DeleteFunc(manualCommands(section), func(c string) bool {
				seen[c] = true
				return testedElsewhere[c] != "" || name == deployPage // TestDeployPageCommands follows that page
			})
			if len(commands) > 0 {
				tasks = append(tasks, manualTask{page, commands})
			}
		}
	}
	tests := readTestSources(t)
	for c, name := range testedElsewhere {
		if !seen[c] || !strings.Contains(tests, "func "+name+"(") {
			t.Errorf("%q is not in the manual any more, or there is no %s", c, name)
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
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	// Adapt the commands: use this server's names, dry-run make, interrupt logs -f, and add prerequisites.
	adapt := strings.NewReplacer("/etc/nginx", "nginx.conf", "web-2", "h1", "make ", "make -n -C "+top+" ", "meshnode logs -f",
		"timeout --preserve-status -s INT 2 meshnode logs -f", " ...", " server.js",
		"meshnode start ecosystem", "cd shop && meshnode start ecosystem", "meshnode rollback", "meshnode reload api && meshnode rollback")
	next := fixture.Another(t, "meshnode-next")
	placeholders := strings.NewReplacer("<app>", "api", "<command>", "deploy", "<binary>", next, "<path on the server>", next,
		"reload migrate", "reload api", "stop backup", "stop api", "change shop -i", "change api -i",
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
	names, err := filepath.Glob("../*/*_test.go")
	long, longErr := filepath.Glob("../long/*/*_test.go")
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
