// Package release turns a project's folder into a release: its apps, their uploaded files, and the plan that rolls them out. It parses no
// command line and prints nothing itself. DESIGN.md has the pipeline. Commands that start apps in place use its first and last steps.
//
// Concurrency: a value belongs to one goroutine.
//
// Errors: worded for the operator. A UsageError is a mistake in the request.
//
// Read release.go, then its steps: locate.go, draft.go (with fromfile.go, fromscript.go and recipe.go), facts.go, decide.go, localbuild.go,
// upload.go (with selection.go), assemble.go, serverbuild.go, trial.go, plan.go and verify.go.
// offers.go, settler.go, secretfiles.go and stagesettings.go decide about settings from outside the commit.
// pm2file.go and pm2script.go apply a command of PM2.
package release
