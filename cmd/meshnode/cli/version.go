package cli

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"meshnode/node/portable/api"
)

func versionVerb() verb {
	return verb{
		name: "version", brief: "print meshnode's version and commit",
		examples: []string{"meshnode version"},
		declare: func(fs *flag.FlagSet) action {
			var asJSON bool
			fs.BoolVar(&asJSON, "json", false, "print JSON, for scripts")
			return func(_ context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				said := map[string]string{"version": c.version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH}
				more := ""
				if r := readBuildSettings()["vcs.revision"]; r != "" {
					said["revision"], more = r, ", revision "+r
				}
				if asJSON {
					return c.printJSON(said)
				}
				return c.print("meshnode %s (%s, %s/%s%s)", api.ShortVersion(c.version), runtime.Version(), runtime.GOOS,
					runtime.GOARCH, more)
			}
		},
	}
}

// version returns what this binary reports as its version.
func version() string { return formatVersion(readBuildSettings()) }

// formatVersion adds the commit to the version's number, if the source was in a clone.
func formatVersion(settings map[string]string) string {
	committed, err := time.Parse(time.RFC3339, settings["vcs.time"])
	if err != nil {
		return api.Version
	}

	text := fmt.Sprintf("%s+%s.%.12s", api.Version, committed.UTC().Format("20060102150405"), settings["vcs.revision"])
	if settings["vcs.modified"] == "true" {
		text += ".dirty"
	}
	return text
}

// readBuildSettings returns what the Go toolchain has stamped into this binary.
func readBuildSettings() map[string]string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}

	settings := make(map[string]string)
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	return settings
}
