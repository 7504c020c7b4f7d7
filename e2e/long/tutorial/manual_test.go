package tutorial

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"meshnode/e2e/lab/machines"
)

// This file tests commands from other pages of the manual that need the tutorial's setup: systemd, and a shop with a database.

// changeDatabasePassword takes its two SQL statements from the page about deploys.
func (w *world) changeDatabasePassword() {
	page, err := os.ReadFile("../../../docs/deploy.md")
	statements := regexp.MustCompile("`((?:create|alter) user [^`]+)`").FindAllStringSubmatch(string(page), -1)
	if err != nil || len(statements) != 2 {
		w.T.Fatalf("the page has the statements %q, want two: %v", statements, err)
	}
	own := regexp.MustCompile(`@127.0.0.1:\d+/(\w+)`).FindStringSubmatch(w.Must("meshnode db url -project shop"))
	asSuperuser := func(statement string) string {
		statement = regexp.MustCompile(`\bshop\b`).ReplaceAllString(strings.Replace(statement, "...", "second", 1), own[1])
		return `echo "` + statement + `" | ssh root@web-1 psql -U postgres -h /run/meshnode-postgres -p 25432 -v ON_ERROR_STOP=1`
	}
	w.Follow(machines.Block{Code: asSuperuser(statements[0][1]), Output: "CREATE ROLE"})
	w.Follow(machines.Block{Code: `ssh root@web-1 "psql -Atq postgres://shop2:second` + own[0] +
		` -c 'create table later ()' -c '\dt later'"`,
		Output: "public|later|table|" + own[1]}) // the first user must own the table, or a third could not access it
	w.Follow(machines.Block{Code: "DATABASE_URL=postgres://shop2:second" + own[0] +
		" meshnode change shop -secret-env DATABASE_URL"})
	w.Follow(machines.Block{Code: asSuperuser(statements[1][1]), Output: "ALTER ROLE"})
	// New workers have no connection from before the first user was locked.
	w.Follow(machines.Block{Code: "meshnode reload shop\ncurl https://shop.example.com/", Output: "We sell Coffee and Tea"})
}

// addServerByHand sets up an empty web-2 as the page about servers says.
func (w *world) addServerByHand() {
	blocks := machines.ReadBlocks(w.T, "../../../docs/servers.md")
	i := slices.IndexFunc(blocks, func(b machines.Block) bool { return strings.Contains(b.Before, "As root on every server") })
	if i < 0 {
		w.T.Fatal("the page has no commands for root on every server")
	}
	w.BootServer(2)
	w.Await("scp ~/.local/bin/meshnode root@web-2:/usr/local/bin/meshnode")
	for command := range strings.Lines(blocks[i].Code) {
		command = strings.Replace(strings.TrimSpace(command), "mk1-...", "$(cat ~/.config/meshnode/prod.key)", 1)
		w.Follow(machines.Block{Code: `ssh root@web-2 "` + command + `"`})
	}
	w.Await("meshnode members | grep 'web-2 .* alive'")
	w.Await("ssh root@web-2 'pgrep -u mn-shop -f server.js'")
}

// switchServiceOnAndOff runs startup and unstartup on an empty web-3, as the pages about PM2 and servers show.
func (w *world) switchServiceOnAndOff() {
	w.BootServer(3)
	w.Await("scp ~/.local/bin/meshnode root@web-3:/usr/local/bin/meshnode")
	w.Await(`echo "MESHNODE_KEY=$(cat ~/.config/meshnode/prod.key)" |
		ssh root@web-3 'install -D -m 600 /dev/stdin /etc/meshnode/meshnode.env'`)
	w.Follow(machines.Block{Code: "ssh root@web-3 'meshnode startup -- -join 10.0.0.1:7946 && systemctl enable --now meshnode'"})
	w.Await("meshnode members | grep 'web-3 .* alive'")
	w.Follow(machines.Block{Code: "ssh root@web-3 'meshnode unstartup && ! pgrep -x meshnode'",
		Output: "meshnode.service is stopped and removed"})
}
