package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

const (
	workersPerServer = 2           // as in the shop's app file
	awaitTimeout     = time.Minute // for a server to join or to be missed, which takes a few seconds
)

// member is a row of "meshnode members -json".
type member struct {
	Status string `json:"status"`
	Role   string `json:"role"`
}

// readMember returns what the cluster knows of s. That is empty while the cluster does not answer, or does not know s.
func (c *cluster) readMember(ctx context.Context, s *server) member {
	text, err := c.output(ctx, "members", "-json", "-node", s.name)
	if err != nil {
		return member{}
	}
	var members []member
	if err := json.Unmarshal(text, &members); err != nil || len(members) == 0 {
		return member{}
	}
	return members[0]
}

// worker is a row of "meshnode list -json".
type worker struct {
	Node    string `json:"node"`
	Status  string `json:"status"`
	Release int    `json:"release"`
}

// runsShop reports whether all workers of s are ready, and on the same release as the others.
func (c *cluster) runsShop(ctx context.Context, s *server) bool {
	text, err := c.output(ctx, "list", "-json", "shop")
	if err != nil {
		return false
	}
	var workers []worker
	if err := json.Unmarshal(text, &workers); err != nil {
		return false
	}
	workers = slices.DeleteFunc(workers, func(w worker) bool { return w.Status != "ready" })
	count := 0
	for _, w := range workers {
		if w.Release != workers[0].Release {
			return false
		}
		if w.Node == s.name {
			count++
		}
	}
	return count >= workersPerServer
}

func (c *cluster) awaitVote(ctx context.Context, s *server) error {
	return awaitRunning(ctx, s, "join", func(ctx context.Context) bool {
		role := c.readMember(ctx, s).Role
		return role == "voter" || role == "leader"
	})
}

func (c *cluster) awaitWorkers(ctx context.Context, s *server) error {
	return awaitRunning(ctx, s, "run the shop", func(ctx context.Context) bool { return c.runsShop(ctx, s) })
}

func (c *cluster) awaitFailed(ctx context.Context, s *server) error {
	if err := await(ctx, func(ctx context.Context) bool { return c.readMember(ctx, s).Status == "failed" }); err != nil {
		return fmt.Errorf("wait for the cluster to miss %s: %w", s.name, err)
	}
	return nil
}

// awaitRunning is await for a server that was started. It gives up at once if the server exits.
func awaitRunning(ctx context.Context, s *server, goal string, isDone func(context.Context) bool) error {
	err := await(ctx, func(ctx context.Context) bool { return !s.isRunning() || isDone(ctx) })
	if err != nil {
		return fmt.Errorf("wait for %s to %s: %w; its log ends:\n%s", s.name, goal, err, s.lastLogLines())
	}
	if !s.isRunning() {
		return fmt.Errorf("%s has exited; its log ends:\n%s", s.name, s.lastLogLines())
	}
	return nil
}

func await(ctx context.Context, isDone func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for !isDone(ctx) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
	return nil
}
