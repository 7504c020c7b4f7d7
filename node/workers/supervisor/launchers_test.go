package supervisor

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/store/spec"
)

func (b *bench) writeFiles(files map[string]string) {
	b.t.Helper()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o600); err != nil {
			b.t.Fatal(err)
		}
	}
}

func TestProgramBehindALauncher(t *testing.T) {
	t.Parallel()
	const app = `
		const report = () => console.log('app', process.pid, globalThis.instrumented);
		process.on('SIGUSR2', () => console.log('signalled'));
		if (process.argv[2] === 'idle') setInterval(() => {}, 1000), report();
		else require('http').createServer().listen(process.env.PORT || 3000, report);`
	for name, command := range map[string][]string{
		"node":  {"node", "--env-file", "app.env", "app1.js"},
		"npm":   {"npm", "start"},
		"idle":  {"npm", "start", "--", "idle"},
		"shell": {"sh", "-c", "node --env-file=app.env app1.js; exit"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			s := b.node(1, app)
			b.writeFiles(map[string]string{"package.json": `{"scripts": {"start": "node --env-file=app.env app1.js"}}`,
				"app.env":       `NODE_OPTIONS="--require ./instrument.js"`,
				"instrument.js": "globalThis.instrumented = true; console.log('loaded')"})
			s.Command, s.Mode, s.Dir, s.Serves = command, AutoMode(command), b.dir, name != "idle"
			if name == "idle" {
				s.Mode = ModePort // in mode cluster, it would be ready only after 10 s
			}
			s.Env = append(s.Env, "npm_config_update_notifier=false", "HOME="+b.dir)
			output := b.follow()
			b.start(s, StartFirst)
			b.ready(1)
			pid, hasOptions, _ := strings.Cut(line(t, output, "app "), " ")
			if hasOptions != "true" {
				t.Error("the options of the env file are lost")
			}
			b.awaitServingPID(pid)
			if err := b.sup.Signal("app", "SIGUSR2"); err != nil {
				t.Fatal(err)
			}
			line(t, output, "signalled")
			if strings.Count(b.lines(), "loaded") != 1 {
				t.Errorf("the launcher has loaded the app's module too:\n%s", b.lines())
			}
		})
	}
}

func TestEnvFileFillsInVariables(t *testing.T) {
	b := &bench{t: t, dir: t.TempDir()}
	const text = "# A=0\nA=file\nexport B = 'b # c' # d\r\nC=\"1\n2\"\nD=${A}/x # y\nE=$2b$pa$$\nMESHNODE_KEY=k\n"
	b.writeFiles(map[string]string{".env": text})
	p := &workerProcess{spec: Spec{Dir: b.dir, Env: []string{"A=app", spec.EnvFileVariable + "=.env"}}}
	got := strings.Join((&Options{}).environ(nil, p), "|")
	if !strings.Contains(got, "|A=app|") || !strings.Contains(got, "|B=b # c|C=1\n2|D=app/x|E=$2b$pa$$|MESHNODE_APP=") {
		t.Errorf("the variables are %q", got)
	}
}

// awaitServingPID polls, because no event tells that a launcher has started its program.
func (b *bench) awaitServingPID(want string) {
	b.t.Helper()
	ticks, timeout := time.Tick(youngSearchEvery), time.After(15*time.Second)
	for strconv.Itoa(b.sup.Status()[0].ServingPID) != want {
		select {
		case <-ticks:
		case <-timeout:
			b.t.Fatalf("the status is %+v, but the app has the PID %s", b.sup.Status(), want)
		}
	}
}
