package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"meshnode/cmd/meshnode/restore"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/text/plaintext"
)

func (s *snapshotFlags) restoreSnapshot(ctx context.Context, c *console, client *api.Client, path string) error {
	snapshot, err := restore.OpenSnapshot(path)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	plan, err := restore.NewPlan(ctx, client, snapshot, restore.Options{Partial: s.partial, Report: c.say,
		ReadFormerKey: func() (string, error) { return s.findFormerKey(c) }})
	if err != nil {
		return err
	}
	var databaseErr error
	if plan.IsEmpty() {
		databaseErr = s.recoverDatabases(ctx, c, snapshot.State)
	}
	switch _, isComplete := plan.Gaps(); {
	case plan.IsEmpty() && s.json:
		err = c.printJSON([]rollout.Outcome{})
	case plan.IsEmpty() && isComplete && databaseErr == nil:
		err = c.print("the cluster already matches the snapshot")
	case plan.IsEmpty():
	case !s.yes && !c.confirm("Apply these changes?"):
		c.say("meshnode: nothing was changed")
		return quiet{exitRefused}
	default:
		if err = plan.RestoreData(ctx, client); err == nil {
			databaseErr = s.recoverDatabases(ctx, c, snapshot.State)
			runner := s.newRunner(ctx, c, client, wording{done: plan.DescribeOutcome})
			plan.RestoreApps(ctx, runner)
			err = s.finishRollout(ctx, c, runner)
		}
	}
	missing, isComplete := plan.Gaps()
	for _, gap := range missing {
		c.say("%s: %s", restore.ItemMissing, gap)
	}
	if databaseErr != nil {
		c.say("%v", databaseErr)
	}
	if err == nil && (!isComplete || databaseErr != nil) {
		return errors.New("the restore is not complete; the lines above say what is missing")
	}
	return err
}

// findFormerKey prefers the key that has opened the snapshot in a bucket.
func (s *snapshotFlags) findFormerKey(c *console) (string, error) {
	if s.offSite.FormerKey != "" {
		return s.offSite.FormerKey, nil
	}
	return readFormerKey(c, s.formerKey)
}

func readFormerKey(c *console, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := os.ReadFile(c.path(file))
	if err != nil {
		return "", fmt.Errorf("-key-file: %w", err)
	}
	return strings.TrimSpace(string(plaintext.ToUTF8(text))), nil
}
