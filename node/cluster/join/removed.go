package join

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

const givenUpFile = config.RemovedFile

func (f *Folder) givenUpError() error { return errors.New(config.DescribeRemoval(f.Dir)) }

// stopAsGivenUp stops this server for good. If it kept running, its configuration would diverge from the cluster's.
func (j *Joiner) stopAsGivenUp() {
	if err := os.WriteFile(j.dir.Path(givenUpFile), nil, 0o600); err != nil {
		j.log.Warn("it is not noted that this server was given up", "err", err)
	}
	j.opts.Shutdown(j.dir.givenUpError())
}

// refuseIfRemoved fails on a removed server. Under systemd it first waits for its admission, or it would restart ten times a second.
func refuseIfRemoved(ctx context.Context, opts Options) error {
	isRemoved := func() bool {
		_, err := os.Stat(opts.Folder.Path(givenUpFile))
		return err == nil
	}
	if !isRemoved() {
		return nil
	}
	if !opts.IsService || opts.OnWait() != nil {
		return opts.Folder.givenUpError()
	}
	fmt.Fprintln(opts.Out, opts.Folder.givenUpError())
	for isRemoved() && ctx.Err() == nil {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
	time.Sleep(100 * time.Millisecond) // for the rest of the operator's rm
	return ctx.Err()
}

// isRemoved reports whether an operator has removed the greeting server, by its ID or, once that was forgotten, by its name.
func (j *Joiner) isRemoved(ctx context.Context, from api.Hello) (bool, error) {
	c := j.Cluster
	if c.IsGivenUp(from.ID) {
		return true, nil
	}
	if from.Cluster != c.State().ID || !c.State().GaveUp(cluster.ForgottenID(from.Node)) || c.Store.IsServer(from.ID) {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	err := c.CatchUp(ctx) // a new server may have taken the name while this one was away
	return err == nil && !c.Store.IsServer(from.ID), err
}

// noteWrongKeys takes in how many of the greeted servers have another cluster key.
func (j *Joiner) noteWrongKeys(wrong, greeted int) {
	isShutOut := 2*wrong > max(greeted, len(j.Cluster.PermanentServers())) && j.Cluster.State().ID != "" && !j.Cluster.Store.Status().Quorum
	if !j.Cluster.IsShutOut.Swap(isShutOut) && isShutOut {
		j.log.Warn("the other servers have a new cluster key, so this one was removed and starts no apps; see: meshnode status")
	}
}
