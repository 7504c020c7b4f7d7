package fsm

import (
	"fmt"
	"strings"

	"meshnode/store/spec"
)

// Feature is an app setting that a server can read or run only if it supports a certain version of the storage format.
type Feature struct {
	Version int
	UsedBy  func(*spec.App) bool
	// Drop removes an optional feature from an app while an older server is in the cluster.
	Drop func(*spec.App)
	// Refusal completes the message "the server runs an older version of meshnode, ". A feature with neither Drop nor Refusal is either
	// known to every released version, or set only by the cluster itself.
	Refusal func(*spec.App) string
	Remedy  string // an alternative to upgrading the server; may be empty
}

func fixedText(text string) func(*spec.App) string { return func(*spec.App) string { return text } }

func unknownKey(key string) func(*spec.App) string {
	return func(*spec.App) string { return "which does not know " + key }
}

// Features returns all version-dependent features, newest first. Process.Typed holds saved CLI flags, Rollout.Hold marks a canary, Ran is a
// job's last run, and spec.Self is the meshnode binary. A Plain app needs only the base format, plainVersion.
func Features() []Feature {
	return []Feature{
		{Version: 16, UsedBy: func(a *spec.App) bool { return a.Balance.MoveStreams != "" }, Refusal: unknownKey("balance.move_streams")},
		{Version: 15, UsedBy: (*spec.App).IsReplicated}, // an older server would lead the project to its own standby
		{Version: 14, UsedBy: func(a *spec.App) bool { return a.Balance.NoConfine }, Refusal: unknownKey("balance.confine")},
		{Version: 14, UsedBy: func(a *spec.App) bool { return a.Web.OwnPortOpen }, Drop: func(a *spec.App) { a.Web.OwnPortOpen = false }},
		{Version: 14, UsedBy: func(a *spec.App) bool { return len(a.Borrowed) > 0 }},
		{Version: 14, UsedBy: (*spec.App).IsDatabase}, // an older server would start the project's workers without its URL
		{Version: 13, UsedBy: func(a *spec.App) bool { return a.Process.ManagesCluster }, Refusal: unknownKey("manages_cluster")},
		{Version: 13, UsedBy: func(a *spec.App) bool { return a.Restart.Timeout > 0 }, Refusal: unknownKey("timeout")},
		{Version: 13, UsedBy: func(a *spec.App) bool { return a.Restart.ReplacesRun }, Refusal: unknownKey("overlap")},
		{Version: 12, UsedBy: func(a *spec.App) bool { return a.Balance.NoRetry }, Refusal: unknownKey("balance.retry")},
		{Version: 11, UsedBy: func(a *spec.App) bool { return !a.Web.Assets.IsZero() }, Refusal: unknownKey("assets and keep_assets")},
		{Version: 10, UsedBy: func(a *spec.App) bool { return a.Service.OnePrimary || a.Service.IsBuiltIn() },
			Refusal: unknownKey("built-in checks and one_primary")},
		{Version: 9, UsedBy: func(a *spec.App) bool { return a.Wave != spec.Wave{} }, Refusal: unknownKey("rollout.wave")},
		{Version: 9, UsedBy: func(a *spec.App) bool { return a.Project != "" || !a.Step.IsZero() }},
		{Version: 8, UsedBy: func(a *spec.App) bool { return a.Web.OwnPortClosed }, Refusal: unknownKey("own_port")},
		{Version: 7, UsedBy: func(a *spec.App) bool { return a.Web.HasRules() }, // access rules are useless unless all servers enforce them
			Refusal: func(a *spec.App) string { return "which does not know " + strings.Join(a.Web.RuleKeys(), ", ") }},
		{Version: 7, UsedBy: func(a *spec.App) bool { return !a.Service.IsZero() }, Refusal: unknownKey("serves and connect")},
		{Version: 7, UsedBy: (*spec.App).UsesGRPC, Refusal: unknownKey("gRPC")},
		{Version: 7, UsedBy: func(a *spec.App) bool { return len(a.Process.Typed) > 0 }, Drop: func(a *spec.App) { a.Process.Typed = nil }},
		{Version: 6, UsedBy: func(a *spec.App) bool { return !a.Bundle.IsZero() || a.Rollout.Hold != 0 },
			Refusal: fixedText("to which nothing can be deployed"), Remedy: "copy the files to all servers and use: meshnode start"},
		{Version: 5,
			UsedBy: func(a *spec.App) bool {
				return a.Process.Fork || a.Process.PM2 || a.Process.Environment != "" || a.Logs.Exact
			},
			Drop: func(a *spec.App) {
				a.Process.Fork, a.Process.PM2, a.Process.Environment, a.Logs.Exact = false, false, "", false
			}},
		{Version: 5, UsedBy: func(a *spec.App) bool { return !a.Placement.IsZero() || len(a.Placed) > 0 || a.Ran != spec.Ran{} },
			Refusal: fixedText("which runs every app on every server")},
		{Version: 5, UsedBy: func(a *spec.App) bool { return !a.Web.IsZero() || len(a.Command) > 0 && a.Command[0] == spec.Self },
			Refusal: fixedText("which knows no sites and serves no folders")},
		{Version: 5, UsedBy: func(a *spec.App) bool { return !spec.IsPlainName(a.Name) || !spec.IsPlainName(a.Namespace) },
			Refusal: func(a *spec.App) string { return fmt.Sprintf("which cannot read the name %q", a.Name) },
			Remedy:  "use letters, digits, dots, dashes and underscores"},
		{Version: 4, UsedBy: func(a *spec.App) bool { return len(a.Process.SecretEnv) > 0 }},
		{Version: 3, UsedBy: func(a *spec.App) bool { return !a.Plain() }},
	}
}

// MinVersion returns the lowest format version that can represent the app.
func MinVersion(app spec.App) int { return minVersion(Features(), &app) }

func minVersion(features []Feature, app *spec.App) int {
	for _, f := range features {
		if f.UsedBy(app) {
			return f.Version
		}
	}
	return int(plainVersion)
}

// FindNewSetting returns the key in settings that requires the newest format version, and that version. It returns "" and 0 if all
// versions with settings know the keys.
func FindNewSetting(settings map[string]string) (key string, format int) {
	for _, s := range []struct {
		key    string
		format int
	}{{spec.SettingDNS, 16}, {spec.SettingOwnPorts, 14}, {spec.SettingIsolation, 13}, {spec.SettingNodeMirror, 13},
		{spec.SettingNotifyFormat, 13}} {
		_, has := settings[s.key]
		if has {
			return s.key, s.format
		}
	}
	return "", 0
}
