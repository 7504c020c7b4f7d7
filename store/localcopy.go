package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"meshnode/store/fsm"
	"meshnode/store/raftlog"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// keepRetry is the pause before a copy that could not be written is tried again.
const keepRetry = 5 * time.Second

// keepRollout is how long the copy may lack the steps of a rollout under way. A rollout has a commit for each server,
// and the copy holds all apps. A server that starts from the older copy runs the stable release.
const keepRollout = 2 * time.Second

// keepPerHost is how long, for each added host, the copy may lack new hosts and certificates. Each order of a certificate has several
// commits, and the copy holds all certificates. Only a server that crashes and then starts without quorum misses them.
const keepPerHost = 3 * time.Millisecond

// allowedDelay returns how long the copy may stay at kept, although c is newer.
func allowedDelay(c, kept *spec.Cluster) time.Duration {
	if c.IsMidRollout(kept) {
		return keepRollout
	}
	if c.IsRoutineSince(kept) {
		return time.Duration(len(c.AddedHosts)) * keepPerHost
	}
	return 0
}

// keep writes every configuration it is given to a file beside the log, the latest when they come faster than the disk,
// and ends when watch is closed. Raft alone knows after a restart only what was in the last snapshot, until a leader
// tells it what was committed since; a node that starts while the cluster has no quorum needs all of it to serve.
func (s *Store) keep(watch <-chan *spec.Cluster) {
	defer close(s.kept)
	var encoder fsm.StateEncoder
	kept, pending := &spec.Cluster{}, &spec.Cluster{}
	var due <-chan time.Time
	for open := true; open; {
		select {
		case c, ok := <-watch:
			if open = ok; !open {
				break
			}
			pending = c
			if delay := allowedDelay(c, kept); delay > 0 {
				if due == nil {
					due = time.After(delay)
				}
				continue
			}
		case <-due:
		}
		due = nil
		if pending.Index <= kept.Index {
			continue
		}
		if err := s.keepOne(pending, &encoder); err != nil {
			s.meter.count(metricKeepFailure)
			s.logger.Warn("cannot keep a copy of the configuration, trying again", "index", pending.Index, "err", err)
			due = time.After(keepRetry)
			continue
		}
		kept = pending
	}
}

func (s *Store) keepOne(c *spec.Cluster, encoder *fsm.StateEncoder) error {
	if c.ID != "" {
		if err := s.log.SetCluster(c.ID); err != nil {
			return err
		}
	}
	b, err := encoder.Encode(c)
	if err != nil {
		return fmt.Errorf("encode configuration: %w", err)
	}
	if err := wholefile.Write(filepath.Join(s.dir, raftlog.ConfigurationFile), b, 0o600); err != nil {
		return fmt.Errorf("write configuration: %w", err)
	}
	return nil
}

// recall returns the configuration kept in dir for the cluster; nil when there is none. It fails when it cannot be read,
// which costs nothing but time: raft has it all.
func recall(dir, cluster string) (*spec.Cluster, error) {
	path := filepath.Join(dir, raftlog.ConfigurationFile)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look at kept configuration: %w", err)
	}
	if info.Size() > fsm.MaxStateBytes {
		return nil, fmt.Errorf("kept configuration has %d bytes: %w", info.Size(), fsm.ErrTooLarge)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read kept configuration: %w", err)
	}
	c, err := fsm.DecodeState(b)
	if err != nil {
		return nil, fmt.Errorf("read kept configuration: %w", err)
	}
	if c.ID != cluster {
		return nil, fmt.Errorf("the kept configuration is of cluster %q, the log of %q", c.ID, cluster)
	}
	return c, nil
}
