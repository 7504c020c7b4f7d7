package random

import (
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	// maxWait is how long a page may take beside silent clients. It leaves a busy machine time to replace a worker.
	maxWait = 8 * time.Second
	// A silent client stays for between half of silentLifetime and all of it, so that one of an app's four nearly always outlasts maxWait.
	silentLifetime = 20 * time.Second
)

const (
	upgradeHeaders = "Connection: Upgrade\r\nUpgrade: websocket\r\n"
	eventHeaders   = "Accept: text/event-stream\r\n"
)

// silentEndpoints returns clients that send a request and then neither read nor answer, like a phone that sleeps, and one that must not
// notice them.
func silentEndpoints(port int) []endpoint {
	return []endpoint{
		{port: port, kind: silent, path: "/messages/none", headers: upgradeHeaders},
		{port: port, kind: silent, path: "/flood", headers: upgradeHeaders},
		{port: port, kind: silent, path: "/events", headers: eventHeaders},
		{port: port, kind: silent, path: "/poll"},
		{port: port, kind: impatient},
	}
}

// visitSilently leaves early only for the stop of a server, which may wait for it for longer than stopTimeout.
func visitSilently(v visit) error {
	if v.clients.isStopping.Load() {
		return nil
	}
	c, err := v.dialAndAsk(v.to.path, v.to.headers)
	if err != nil {
		return err
	}
	defer c.Close()
	end := time.Now().Add(silentLifetime/2 + rand.N(silentLifetime/2))
	for time.Now().Before(end) && v.clients.ctx.Err() == nil && !v.clients.isStopping.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}

func visitImpatiently(v visit) error {
	begun := time.Now()
	err := visitHTTP(v)
	if err != nil {
		return err
	}
	if time.Since(begun) > maxWait {
		return fmt.Errorf("held up for more than %v", maxWait)
	}
	return nil
}
