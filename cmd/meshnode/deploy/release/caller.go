package release

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
)

// Caller is the machine that runs a command, and its connection to the cluster.
type Caller struct {
	Client  *api.Client // nil for a command that asks no cluster
	Dir     string      // working directory
	Environ []string
	Stdin   io.Reader
	Output  io.Writer                        // gets what builds and app files print
	Logf    func(format string, args ...any) // gets progress and warnings
	Confirm func(question string) bool       // nil if nobody is there to answer
}

// UsageError is a mistake in the request, for which the command's help is useful.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }
func (e UsageError) Unwrap() error { return e.Err }

func usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

func (c Caller) absPath(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(c.Dir, name)
}

// Getenv returns a variable of the caller's shell.
func (c Caller) Getenv(name string) string {
	for _, entry := range slices.Backward(c.Environ) {
		if strings.HasPrefix(entry, name+"=") {
			return entry[len(name)+1:]
		}
	}
	return ""
}

// isCI reports whether the command runs in CI, which most services say by this variable.
func (c Caller) isCI() bool {
	return !slices.Contains([]string{"", "0", "false"}, strings.ToLower(c.Getenv("CI")))
}

// LogWarnings reports the warnings of an app file or of flags.
func (c Caller) LogWarnings(warnings []appfile.Warning) {
	for _, w := range warnings {
		c.Logf("warning: %s", w)
	}
}

func (c Caller) cacheFolder() string {
	return cmp.Or(c.Getenv("XDG_CACHE_HOME"), filepath.Join(c.Getenv("HOME"), ".cache"))
}

// IsRemote reports whether the client runs on a machine outside the cluster.
func IsRemote(ctx context.Context, client *api.Client) bool {
	if client.Remote {
		return true
	}
	caller, err := api.Ask(ctx, client, api.OpWhoAmI, api.None{})
	return err == nil && caller.Via == api.ViaRemote
}

// minServerCores returns the lowest core count among the servers, for "-i -1" (all cores but one). It is 0 for a local client.
func minServerCores(client *api.Client, status api.Status) (cores int) {
	for _, m := range status.Members {
		if client.Remote &&
			m.Status == "alive" &&
			!m.NoWorkers &&
			m.Cores > 0 {
			cores = min(m.Cores, cmp.Or(cores, m.Cores))
		}
	}
	return cores
}

// UseServerCores lets -i count the cores of the servers instead of this machine's.
func UseServerCores(ctx context.Context, client *api.Client, flags *appfile.Flags) {
	if client.Remote && flags.IsSet("i") {
		status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // the next request reports an unreachable node
		flags.Servers.Cores = minServerCores(client, status)
	}
}

// LogResolved reports what came up while an app's settings were combined.
func (c Caller) LogResolved(r appfile.Resolved) {
	c.LogWarnings(r.Warnings)
	for _, note := range r.Notes {
		c.Logf("%s", note)
	}
}
