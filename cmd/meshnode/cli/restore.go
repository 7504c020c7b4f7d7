package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/plaintext"
)

// restoreFrom restores a file, or a backup in a bucket.
func (s *snapshotFlags) restoreFrom(ctx context.Context, c *console, client *api.Client, source string) error {
	defer s.connectDatabases(ctx, c, client, &s.databases)()
	snapshot, err := s.openSource(ctx, c, client, source)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	if s.keyFile != "" {
		snapshot.Arguments += " -key-file " + api.ShellQuote(s.keyFile)
	}
	plan, err := restore.NewPlan(ctx, client, snapshot, restore.Options{FormerKey: s.offSite.FormerKey, Partial: s.partial,
		DeletesOthers: s.deletesOthers, IsRehearsal: s.isRehearsal, NewerFiles: s.findNewerFiles(snapshot), Report: c.say})
	if err != nil {
		return err
	}
	var backupErr error
	if plan.IsEmpty() {
		backupErr = s.recoverDatabases(ctx, c, snapshot)
	}
	switch _, isComplete := plan.Gaps(); {
	case plan.IsEmpty() && s.json:
		err = c.printJSON([]rollout.Outcome{})
	case plan.IsEmpty() && isComplete && backupErr == nil:
		err = c.print("the cluster already matches the snapshot")
	case plan.IsEmpty():
	case !s.yes && !c.confirm("Apply these changes?"):
		c.say("meshnode: nothing was changed")
		return quiet{exitRefused}
	default:
		if err = plan.RestoreData(ctx, client); err == nil {
			backupErr = s.recoverDatabases(ctx, c, snapshot)
			runner := s.newRunner(ctx, c, client, wording{done: plan.DescribeOutcome})
			plan.RestoreApps(ctx, runner)
			backupErr = errors.Join(backupErr, s.resumeOffSite(ctx, plan))
			err = s.finishRollout(ctx, c, runner)
		}
	}
	missing, isComplete := plan.Gaps()
	for _, gap := range missing {
		c.say("%s: %s", restore.ItemMissing, gap)
	}
	if backupErr != nil {
		c.say("%v", backupErr)
	}
	if err == nil && (!isComplete || backupErr != nil) {
		return errors.New("the restore is not complete; the lines above say what is missing")
	}
	return err
}

// findNewerFiles returns the zero value unless the snapshot is the last of its cluster in a bucket.
func (s *snapshotFlags) findNewerFiles(snapshot *restore.Snapshot) restore.NewerFiles {
	if s.lastSetTime.IsZero() {
		return restore.NewerFiles{}
	}
	access := api.BucketAccess{URL: s.offSite.Bucket, FormerKey: s.offSite.FormerKey, Cluster: snapshot.State.ID}
	return restore.NewerFiles{BucketAccess: access, Since: s.lastSetTime}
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
