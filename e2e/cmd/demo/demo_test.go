package main

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/websocket"

	"meshnode/cmd/meshnode/display/dashboard"
	"meshnode/e2e/support/suite"
)

// TestDemo pastes each command that the demo prints, most of them twice and in different states of the cluster.
func TestDemo(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if _, err := exec.LookPath(shell); err != nil {
			t.Skipf("no %s in PATH: install it to run this test", shell)
		}
	}
	bin := buildDemo(t)
	begun := time.Now()
	term := startDemo(t, bin, "127.88.0.1")
	term.await("the first answer", func() bool { return term.count().answered > 0 })
	t.Logf("the demo serves after %s", time.Since(begun))
	suite.CheckTime(t, "the demo serves", time.Since(begun), 15*time.Second)
	expectShop(t, term)

	expectDeploy(t, term, "bash")
	expectRefusal(t, term, "zsh")
	expectNoMoreLost(t, term, 0)

	lost := expectLostServer(t, term, "fish")
	expectText(t, term.paste("bash", "Lose a server", 0), "s3 is already down")
	expectDeploy(t, term, "fish")
	expectText(t, term.paste("zsh", "Add one more server", 0), `meshnode -join 127\.88\.0\.1:7946 -node s4`)
	expectServers(t, term, "s1", "s2", "s4")
	expectRefusal(t, term, "bash")
	term.paste("zsh", "Bring it back", 0)
	expectServers(t, term, "s1", "s2", "s3", "s4")
	expectText(t, term.paste("fish", "Bring it back", 0), "s3 is already up")
	term.paste("bash", "Add one more server", 0)
	expectServers(t, term, "s1", "s2", "s3", "s4", "s5")
	expectRoutesAndLogs(t, term)
	expectNoMoreLost(t, term, lost)

	for _, line := range regexp.MustCompile(`(?m)^  (.+)$`).FindAllStringSubmatch(term.output(), -1) {
		if !term.pasted[line[1]] {
			t.Errorf("the test does not paste: %s", line[1])
		}
	}
	lost = expectLostServer(t, term, "zsh")
	if running := term.listProcesses(); !slices.ContainsFunc(running, func(p string) bool { return strings.Contains(p, "/s5/releases/") }) {
		t.Errorf("the search for processes misses the workers of s5: %q", running)
	}
	openLive(t, term) // an open page must not hold up the end
	term.pressCtrlC()
	term.expectNothingLeft()
	if final := term.count(); final.lost != lost || final.failed == 0 {
		t.Errorf("the last count is %+v, want %d lost and some failed on purpose", final, lost)
	}
}

// expectShop buys tea as a browser does.
func expectShop(t *testing.T, term *terminal) {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Jar: jar, Timeout: time.Minute}
	defer browser.CloseIdleConnections()
	shop := term.find(`^Shop +(.+)$`)
	home := fetch(t, browser, http.MethodGet, shop)
	expectText(t, home, "Sencha")
	for _, link := range regexp.MustCompile(`(?:href|src)="(.+?)"`).FindAllStringSubmatch(home, -1) {
		fetch(t, browser, http.MethodGet, shop+link[1])
	}
	fetch(t, browser, http.MethodPost, shop+"/cart?id=1")
	expectText(t, fetch(t, browser, http.MethodPost, shop+"/cart?id=3"), "Total €23")
	expectText(t, fetch(t, browser, http.MethodPost, shop+"/checkout"), `(?s)Cart \(0\).*for €23`)
	expectText(t, fetch(t, browser, http.MethodGet, term.find(`^Dashboard +(.+)$`)), "meshnode")
}

func expectDeploy(t *testing.T, term *terminal, shell string) {
	t.Helper()
	conn, before := openLive(t, term)
	term.paste(shell, "Deploy without a lost request", 0)
	if _, err := io.ReadAll(conn); err != nil {
		t.Errorf("the deploy has not closed the open page's WebSocket: %v", err)
	}
	_, after := openLive(t, term)
	if after == before || !strings.HasPrefix(after, "On sale since ") {
		t.Errorf("the banner was %q, and is %q after the deploy", before, after)
	}
}

func expectRefusal(t *testing.T, term *terminal, shell string) {
	t.Helper()
	_, before := openLive(t, term)
	text := term.paste(shell, "Deploy a release that cannot start", 2)
	expectText(t, text, `is refused.*products\.json`)
	if strings.Contains(text, "had to stop") {
		t.Errorf("the refused release has stopped a worker:\n%s", text)
	}
	if _, after := openLive(t, term); after != before {
		t.Errorf("the banner was %q, and is %q after the refusal", before, after)
	}
}

// expectLostServer returns the new count of lost requests.
func expectLostServer(t *testing.T, term *terminal, shell string) int {
	t.Helper()
	// Losing an idle server would prove nothing.
	term.await("an order on s3", func() bool { return strings.Contains(term.meshnode("logs shop -node s3 -since 5s"), "order ") })
	before := term.count().lost
	expectText(t, term.paste(shell, "Lose a server", 0), `(?m)^s3 .* failed `)
	for _, process := range term.listProcesses() {
		if strings.Contains(process, "/s3") {
			t.Errorf("this has survived its server: %s", process)
		}
	}
	// New traffic leaves a server within half a second.
	after := term.awaitAnswers().lost
	t.Logf("the lost server has cost %d requests", after-before)
	if after-before > requestRate/2 {
		t.Errorf("the lost server has cost %d requests, want at most %d", after-before, requestRate/2)
	}
	return after
}

// expectServers checks that exactly these servers have workers, all of one release.
func expectServers(t *testing.T, term *terminal, want ...string) {
	t.Helper()
	var workers []worker
	if err := json.NewDecoder(strings.NewReader(term.meshnode("list -json 2>/dev/null"))).Decode(&workers); err != nil {
		t.Fatal(err)
	}
	workers = slices.DeleteFunc(workers, func(w worker) bool { return w.Status != "ready" })
	var got []string
	for _, w := range workers {
		if w.Release != workers[0].Release {
			t.Errorf("the workers run different releases: %+v", workers)
		}
		got = append(got, w.Node)
	}
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("the shop runs on %v, want %v", got, want)
	}
}

func expectRoutesAndLogs(t *testing.T, term *terminal) {
	t.Helper()
	routes := term.paste("fish", "Find the slow route", 0)
	expectText(t, routes, `/search .* (\d{3} ms|\d(\.\d+)? s)`)
	expectText(t, routes, `POST /coupon +[1-9]\d* +[1-9]`)
	logs := term.paste("bash", "Read the logs", 0)
	expectText(t, logs, `s\d.* order \d+: 2 items`)
}

func expectNoMoreLost(t *testing.T, term *terminal, want int) {
	t.Helper()
	if got := term.awaitAnswers(); got.lost != want {
		t.Errorf("the count is %+v, want %d lost", got, want)
	}
}

// openLive connects as an open page does, and returns the banner that it gets.
func openLive(t *testing.T, term *terminal) (*websocket.Conn, string) {
	t.Helper()
	shop := term.find(`^Shop +(.+)$`)
	conn, err := websocket.Dial("ws"+strings.TrimPrefix(shop, "http")+"/live", "", shop)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	var message map[string]string
	if err := websocket.JSON.Receive(conn, &message); err != nil {
		t.Fatal(err)
	}
	return conn, message["banner"]
}

func fetch(t *testing.T, client *http.Client, method, url string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s, %v:\n%s", method, url, res.Status, err, body)
	}
	return string(body)
}

func expectText(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		t.Errorf("want %s in:\n%s", pattern, text)
	}
}

func TestDemoOutlastsItsFirstServer(t *testing.T) {
	term := startDemo(t, buildDemo(t), "127.88.2.1")
	term.await("the first answer", func() bool { return term.count().answered > 0 })
	data := strings.Replace(term.find(`^Dashboard +(.+)$`), "/?", "/data?", 1)
	kill := term.find(`^  (.+) kill s3$`) + " kill s1"
	if text, err := exec.CommandContext(t.Context(), "sh", "-c", kill).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	var page dashboard.Snapshot
	if err := json.Unmarshal([]byte(fetch(t, http.DefaultClient, http.MethodGet, data)), &page); err != nil {
		t.Fatal(err)
	}
	expectText(t, page.Status.Node, "s[23]")
	expectText(t, term.meshnode("status"), `(?m)^s1 .* failed `)
}

func TestDemoNamesAPortInUse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.88.1.1:3000")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	c := &cluster{dir: t.TempDir(), first: netip.MustParseAddr("127.88.1.1")}
	_, err = c.addServer()
	if err == nil || !strings.HasPrefix(err.Error(), "127.88.1.1:3000 is in use by another program;") {
		t.Errorf("got %v, want an error that names the address", err)
	}
}
