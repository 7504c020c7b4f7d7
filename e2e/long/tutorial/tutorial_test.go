package tutorial

import (
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab/machines"
)

func TestTutorial(t *testing.T) {
	w := newWorld(t, machines.EmptyDisk)
	var previous machines.Block
	for _, b := range machines.ReadBlocks(t, "../../../docs/tutorial.md") {
		switch {
		case strings.Contains(b.Before, "At your DNS provider"):
			// Wait for two failed orders, so that no scheduled retry is imminent.
			w.AwaitFor(3*time.Minute, `[ $(ssh root@web-1 journalctl -u meshnode | grep -c 'no certificate was given') -ge 2 ]`)
			w.Delegate(previous.Output)
		case strings.Contains(b.Before, "switch web-2 off"):
			w.CutPower(2)
			time.Sleep(20 * time.Second) // as the page says
		case strings.Contains(b.Before, "## 2."):
			w.UseTestCA()
		case strings.Contains(b.Before, "All three servers are gone"):
			w.RestorePower(2)
			w.expectOnlyPublicPorts()
			w.followReadme()
			w.ReplaceServers()
		}
		w.Follow(b)
		previous = b
	}
	w.changeDatabasePassword()
	w.addServerByHand()
	w.switchServiceOnAndOff()
}

// followReadme runs the README's quick start. It deletes all apps, because the README shows a first deploy to three servers.
func (w *world) followReadme() {
	w.Await("! meshnode members | grep failed && meshnode delete all && meshnode db delete shop-postgres -confirm shop-postgres")
	w.Await(`mkdir ~/readme; cd ~/readme; echo "require('http').createServer((q, r) => r.end()).listen(3000)" >server.js; npm init -y`)
	blocks := machines.ReadBlocks(w.T, "../../../README.md")
	w.Follow(blocks[0])
	w.expectOnlyPublicPorts()
	w.Follow(machines.Block{Code: "meshnode db replicate", Output: "PostgreSQL survives the loss of any server..."})
	for command := range strings.Lines(blocks[1].Code) {
		switch command, _, _ = strings.Cut(command, "  "); command {
		case "make test": // CI runs it
		case "make demo": // job control gives it a process group, as a terminal does
			w.Follow(machines.Block{Code: "set -m; (cd ~/meshnode && exec " + command + " >~/demo.log 2>&1) & demo=$!; set +m"})
			w.AwaitFor(5*time.Minute, `curl -fsS "$(sed -n 's/^Dashboard *//p' ~/demo.log)" >/dev/null`)
			w.Follow(machines.Block{Code: "kill -INT -$demo; wait $demo; cat ~/demo.log", Output: "stopping ..."})
		default:
			w.Follow(machines.Block{Code: "(cd ~/meshnode && " + command + ")"})
		}
	}
}
