package main

import (
	"context"
	"math/rand/v2"
	"net/http"
	"os"
	"time"
)

// showDashboard runs the dashboard, with a little traffic for it to show, until ctx ends.
func showDashboard(ctx context.Context, c *cluster, addr string) error {
	say(c.out, "\n$ meshnode dashboard")
	cmd := c.command(ctx, 0, "dashboard")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, c.out, c.out // at a terminal it opens the browser
	if err := cmd.Start(); err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	for ctx.Err() == nil {
		_, _ = ask(ctx, client, addr) // the user may have killed this server
		select {
		case <-ctx.Done():
		case <-time.After(rand.N(100 * time.Millisecond)):
		}
	}
	_ = cmd.Wait() // killed by the context
	return nil
}
