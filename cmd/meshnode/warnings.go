package main

import (
	"context"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// appOrigin says how the apps of a command were given, which decides the remedy that a warning names.
type appOrigin struct {
	fromFile bool // an app file describes them, not flags
	deployed bool // their files are about to be uploaded
}

// warnOfApps prints every warning about apps that are about to run. All verbs that plan or start apps call it, so that they warn alike.
func warnOfApps(ctx context.Context, c *console, client *api.Client, apps []spec.App, origin appOrigin) error {
	once := "-total 1"
	if origin.fromFile {
		once = "total: 1 in the file"
	}
	if err := warnOfJobs(ctx, c, client, apps, once); err != nil {
		return err
	}
	warnOfExposures(c, apps)
	lookAhead(ctx, c, client, apps, origin.deployed)
	return nil
}
