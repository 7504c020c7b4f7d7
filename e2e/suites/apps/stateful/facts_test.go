package stateful

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// chatServer uses Redis only if it is given one. Any server will do for that.
const chatServer = `const server = require('http').createServer((q, r) => r.end('ok')).listen(process.env.PORT || 3000);
const { Server } = require('ws'), redis = process.env.REDIS_PORT;
if (redis) require('net').createServer().on('error', () => {}).listen({ path: redis });
if (redis) setTimeout(() => require('net').connect(redis).on('error', () => {}).write(process.env.COMMAND + ' chat\r\n'), 200);
%s`

func needPackages(t *testing.T) {
	t.Helper()
	_, err := os.Stat(lab.App(t, "node_modules/ws"))
	if err != nil {
		t.Skip("the packages are not installed: run npm ci in e2e/apps")
	}
}

// openStream asks for a stream, which stays open until the test ends.
func (s *sample) openStream(headers ...string) {
	s.T.Helper()
	req, err := http.NewRequestWithContext(s.T.Context(), http.MethodGet, s.nodes[1].URL(80, "/"), nil)
	if err != nil {
		s.T.Fatal(err)
	}
	req.Host = s.name + ".test"
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := s.lab.Client(true).Do(req)
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() { _ = resp.Body.Close() })
}

// awaitFinding returns the remedy of the app's finding with this code.
func (s *sample) awaitFinding(code string) (remedy string) {
	s.T.Helper()
	lab.Eventually(s.T, time.Minute, func() error {
		var status api.Status
		err := json.Unmarshal([]byte(s.N.Run("status", "-json").Out), &status)
		i := slices.IndexFunc(status.Warnings, func(w api.Warning) bool { return w.App == s.name && w.Code == code })
		if err != nil || i < 0 {
			return errors.Join(err, fmt.Errorf("no %s in %+v", code, status.Warnings))
		}
		remedy = status.Warnings[i].Remedy
		return nil
	})
	return remedy
}

func TestFactsCorrectThePackages(t *testing.T) {
	needPackages(t)
	c := startSampleCluster(t)
	t.Run("client", func(t *testing.T) {
		s := c.newSample(t, "quotes", fmt.Sprintf(chatServer, ""), "ws")
		s.expectText(s.deploySite(), "accepts no WebSockets")
		s.expectNoAdvice(s.runRemedy(s.awaitFinding("keeps_state"), "to use every core"))
		s.awaitWorkers("quotes", everyCore)
		s.Write("version", "2")
		s.expectNoAdvice(s.deploy() + s.run("status"))
	})
	t.Run("cure", func(t *testing.T) {
		s := c.newSample(t, "chat", fmt.Sprintf(chatServer, "new Server({ server });"), "ws", "ioredis")
		s.expectText(s.deploySite(), "ioredis has no connection")
		socket := "REDIS_PORT=" + filepath.Join(lab.AppDir(t), "redis.sock")
		s.expectText(s.deploy("-env", socket, "-env", "COMMAND=GET"), "ioredis has subscribed to nothing")
		s.runRemedy(s.deploy("-env", "COMMAND=SUBSCRIBE"), "to use every core")
		s.awaitWorkers("chat", everyCore)
		s.deploy("-env", "REDIS_PORT-")
		s.openStream("Connection", "Upgrade", "Upgrade", "websocket", "Sec-WebSocket-Version", "13",
			"Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
		s.runRemedy(s.awaitFinding("split_state"), "or run one worker")
		s.awaitWorkers("chat", 1)
	})
	t.Run("events", func(t *testing.T) {
		s := c.newSample(t, "feed", `require('http').createServer((q, r) => {
  if (!q.headers.accept?.includes('event')) return r.end();
  r.writeHead(200, { 'Content-Type': 'text/event-stream' }).write(':\n\n');
}).listen(process.env.PORT || 3000);`, "node-cache")
		s.expectText(s.deploySite(), "cannot see any in variables, such as that of node-cache")
		s.openStream("Accept", "text/event-stream")
		s.expectText(s.awaitFinding("keeps_state"), "or run one worker")
	})
}

func TestRemainingReasonIsPrinted(t *testing.T) {
	const writer = "require('fs').writeFileSync('records.json', '[]');"
	s := startSampleCluster(t).newSample(t, "shop", writer+counterServer, "express-session")
	s.deploySite()
	s.rewrite(writer+counterServer, "express-session", "connect-redis")
	s.expectText(s.deploy(), "shop gets one worker, because it writes files (seen: records.json)")
}
