package e2e

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// matrixFile is the variable that names the file into which a run of the tests of faults writes its figures.
const matrixFile = "MESHNODE_E2E_FAULTS_FILE"

// row is one fault, and what its user may be told.
type row struct {
	number int
	fault  string
	goal   string
}

// matrix are the faults that tests measure, by number.
func matrix() []row {
	return []row{
		{1, "a worker is killed", "only what was in flight on it is lost"},
		{2, "a worker hangs", "out of the choice at once, replaced"},
		{3, "a worker grows beyond its limit", "replaced before, nothing lost"},
		{4, "a worker crashes whenever it is started", "started ever more rarely, below 5 % of a core, the others serve on"},
		{5, "a release breaks on one server", "refused everywhere, nothing lost"},
		{6, "a worker ignores its stop signal", "it and all that it started are killed 1 s after its time, and the log says so"},
		{7, "a worker starts daemons", "none is left after its stop"},
		{8, "a server is killed", "only what was open on it is lost; all agree within 3 s (10 servers)"},
		{9, "a server is stopped (SIGSTOP)", "nothing due 0.5 s later is lost; all agree within 3 s (10 servers)"},
		{10, "power cut", "back within 10 s of the start, with the same identity, no acknowledged change lost"},
		{11, "upgrade under load", "0 lost"},
		{12, "the node process is killed", "0 lost, workers stay"},
		{13, "upgrade to a broken binary", "refused, 0 lost"},
		{14, "a minority is cut off", "both sides serve, the smaller refuses changes and heals within 10 s"},
		{15, "the majority is lost", "the rest serves, changes are refused with the reason"},
		{16, "a link is cut in one direction", "0 lost beside what was under way on it"},
		{17, "the leader is cut off from the servers, clients reach it", "it refuses changes; the others have a leader within 6 s"},
		{18, "a partition heals", "one leader within 10 s, all at one index"},
		{19, "5 % and 20 % of packets lost everywhere", "0 failed at 5 %, nobody taken for dead"},
		{20, "200 ms of delay everywhere", "no election, nobody taken for dead"},
		{21, "packets doubled, overtaken, changed", "nobody taken for dead, 0 failed"},
		{22, "UDP blocked between two servers", "both stay members"},
		{23, "the leader is killed, stopped, cut off", "changes again within 3 s (median) and 6 s"},
		{24, "the leader's disk is slow", "another leads within 15 s"},
		{25, "disk full, at a follower and at the leader", "changes go on within 6 s; heals by itself"},
		{26, "the disk is full of logs", "0 failed; logs are capped; a warning; heals by itself"},
		{27, "the disk refuses to flush (EIO)", "no acknowledged change lost; another leads; 0 failed"},
		{28, "the log or a snapshot is damaged", "named within 2 s with the remedy, never started with it"},
		{29, "a server's disk is wiped", "back as a new one within 30 s"},
		{30, "a copied data folder", "the copy ends within 5 s and says why"},
		{31, "a name that is taken", "the second ends within 3 s, with both addresses"},
		{32, "two clusters under one key meet", "never merged, a clear line"},
		{33, "a wrong key or code, a token that is used or expired", "refused within 2 s, nothing changes on the others"},
		{34, "a server of another protocol version, an older release on newer data", "refused within 2 s with both versions, the cluster goes on"},
		{35, "hostile packets and streams on the peer port", "no state changes, it serves on"},
		{36, "raft messages of somebody who is no server of the cluster", "refused before anything obeys them, no state changes"},
		{37, "a server of the cluster that lies, or was expelled", "it speaks for nobody else, no state changes"},
		{38, "malformed bodies at the control socket", "refused with the field, no failure of the server, nothing changes"},
		{40, "2,000 slow clients: heads, bodies and answers", "p99 of others within 2 times"},
		{42, "descriptors run out", "new connections are refused visibly, open ones go on"},
		{43, "10,000 idle connections over two servers", "2 descriptors and 10 KB of each at most, p99 of new ones within twice of before"},
		{44, "ports to dial from run out", "what workers here can take is served; the cause is named"},
		{45, "the peer port is in use", "ends within 1 s and says so"},
		{46, "a clock is a day ahead, an hour or ten years behind", "0 failed, no election; a warning that names the server"},
		{47, "the leader is killed while a CA makes the certificates of three sites", "one certificate for each site, which all servers serve"},
		{48, "mistakes in app files, settings files and flags", "refused as a whole, nothing changes"},
		{49, "a change that leaves an app without workers", "refused, or said"},
		{50, "no false death under load", "nobody taken for dead: 20 servers, 5 % loss, load average 20"},
		{51, "memory runs out", "a worker goes and is replaced, node and keeper stay"},
		{52, "names are not answered any more", "no effect; a server that starts rejoins within 10 s"},
		{53, "a server comes back with another address", "the same identity, within 10 s"},
		{55, "20 reloads under load", "no connection to a worker that is gone, 0 failed"},
		{56, "the leader dies during a rollout", "finished or taken back, no acknowledged change lost"},
		{57, "20 restarts in turn of five servers under load", "0 failed, no acknowledged change lost"},
		{58, "50 servers started at once", "one cluster with five voters within 30 s"},
		{59, "the cluster key is replaced under load", "0 failed, no worker replaced"},
		{60, "10,000 half-open clients and junk on each listener", "it stays up; p99 of others within 2 times"},
		{61, "three times more connections than can be served, for a minute", "as before 2 s later; nobody taken for dead, no worker replaced"},
		{62, "a server is killed in the middle of a deploy", "each server has a whole release, the next deploy works, only what crosses that server is lost"},
	}
}

// figures are what tests have measured, by the number of the row.
type figures struct {
	mu sync.Mutex
	by map[int][]string
}

var measuredFigures = figures{by: make(map[int][]string)}

// measured notes what a test has seen of a fault, and says it.
func measured(t *testing.T, number int, format string, args ...any) {
	t.Helper()
	text := fmt.Sprintf(format, args...)
	t.Logf("fault %d: %s", number, text)
	if !slices.ContainsFunc(matrix(), func(r row) bool { return r.number == number }) {
		t.Errorf("fault %d is not in the matrix", number)
	}
	if t.Failed() {
		text += " (**failed**)"
	}
	measuredFigures.mu.Lock()
	defer measuredFigures.mu.Unlock()
	measuredFigures.by[number] = append(measuredFigures.by[number], text)
}

// former are the rows of a table that was written before, by number: a run of some of the tests leaves the others' figures alone. There are none if
// there is no table.
func former(name string) map[int]string {
	rows := make(map[int]string)
	raw, _ := os.ReadFile(filepath.Clean(name))
	for _, line := range strings.Split(string(raw), "\n") {
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		if number, err := strconv.Atoi(cells[0]); err == nil && len(cells) == 4 {
			rows[number] = cells[3]
		}
	}
	return rows
}

// writeMatrix writes the table where the variable says.
func writeMatrix() error {
	name := os.Getenv(matrixFile)
	if name == "" {
		return nil
	}
	var b strings.Builder
	b.WriteString("# Faults, and what they cost\n\nWritten by `make test-faults`: real binaries and real Node.js apps on hosts of their own (network namespaces), all on one\n" +
		"machine of two cores. The tests say what was counted; a goal that was missed stands here as it was measured. Fifty servers (58)\n" +
		"and thousands of handshakes at a time (43, 44, 60) want more than those two have, and nearly all of a crash loop (4) is the time in which Node.js starts.\n\n" +
		"| # | fault | goal | measured |\n| --- | --- | --- | --- |\n")
	measuredFigures.mu.Lock()
	defer measuredFigures.mu.Unlock()
	before := former(name)
	folders := regexp.MustCompile(`/\S*/Test\w+/\d+/`) // of tests: what comes behind is the host's
	for _, r := range matrix() {
		seen := strings.Join(measuredFigures.by[r.number], "; ")
		if seen == "" {
			seen = cmp.Or(before[r.number], "not measured")
		}
		seen = folders.ReplaceAllString(strings.ReplaceAll(seen, "|", "/"), "")
		fmt.Fprintf(&b, "| %d | %s | %s | %s |\n", r.number, r.fault, r.goal, seen)
	}
	b.WriteString("\nRow 39, code bundles made to do harm, is a test of package node/bundle. Row 41, HTTP/2 floods, is part of make test-http2, and row 54, floating addresses, of make test-address.\n")
	return os.WriteFile(filepath.Clean(name), []byte(b.String()), 0o644)
}

// onlyFull skips a test that takes its time, where nobody asked for that.
func onlyFull(t *testing.T) {
	t.Helper()
	if !full() {
		t.Skip("part of make test-faults")
	}
}
