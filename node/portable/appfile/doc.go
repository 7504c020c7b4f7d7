// Package appfile knows how operators describe their apps: in files, which are PM2's ecosystem files, package.json with apps, and our own
// meshnode.yaml, and by the flags of a command line. It has the table of an app's options, and turns what they say into a spec.App.
//
// It decides nothing about how an app is run, and asks no node: a file can be checked where none runs. Defaults that the file leaves open
// stay open, but for what PM2's files mean by leaving it out: one worker, and SIGINT to stop it.
//
// JavaScript is evaluated by the user's own Node.js, once, within a limit on time and size, and never here. JSON is read by a reader of
// our own: PM2 takes what JavaScript takes, which is more than any library's idea of JSON, and errors name their line.
//
// Concurrency: plain functions over plain values; Load blocks while Node.js runs.
//
// Errors: all problems of a file at once, joined, each naming the file, the line where the format has lines, the app and the key. Of flags the
// first problem, with the name of the flag.
//
// Files in reading order: option.go (the table of options, and how a row gets its value; the rows stand in process.go, workers.go, restarts.go, logs.go,
// clients.go, site.go, rules.go and redirects.go), appconfig.go (what options mean together), flags.go (from flags to a spec.App),
// change.go (flags
// that change an existing app), lists.go (what such a flag keeps of a list),
// load.go (from a file to its apps), draft.go and entries.go (from one app's keys to a spec.App),
// selection.go (which apps are wanted), folders.go (relative paths), service.go (options of services), environment.go (which variables are
// laid over others), values.go (times, sizes, lists), pm2values.go and pm2cron.go (values that only PM2 accepts), program.go and split.go
// (what runs a script), tree.go, json.go, yaml.go and script.go (formats), syntax.go and yamlerrors.go (why a file cannot be read),
// decode.go and trace.go (what package secretfile needs of them).
package appfile
