package api

import "time"

// AssetReport describes an app's assets: static files that stay available after a deploy, for pages still open in a browser.
type AssetReport struct {
	Bundle      string   `json:"bundle"`       // names the release's packed files
	KeepSeconds float64  `json:"keep_seconds"` // 0 if keep_assets turns the feature off
	MaxReleases int      `json:"max_releases"` // maximum number of previous releases kept
	Prefixes    []string `json:"prefixes"`     // URL prefixes of the release's assets
	Files       int      `json:"files"`        // number of assets
	// Omitted is the number of assets over the per-release limit.
	Omitted int `json:"omitted,omitempty"`
	// Unlisted are folders that look like assets (scripts with hashed names) but are not public, by their likely URL prefixes.
	Unlisted map[string]string `json:"unlisted,omitempty"`
	// Dropped are the access rules and public folders removed since the previous release. If any, earlier releases are no longer served.
	Dropped []string `json:"given_up,omitempty"`
	// ProgramPrefixes are the entries of the `assets` setting whose folders hold the app's own program.
	ProgramPrefixes []string `json:"program_prefixes,omitempty"`
	// EmptyPrefixes are the entries of the `assets` setting that match no file of the release.
	EmptyPrefixes []string `json:"empty_prefixes,omitempty"`
	// ActionsKeyChanged is true if the key for Next.js server actions differs from the previous release's.
	ActionsKeyChanged bool `json:"actions_key_changed,omitempty"`
}

// AssetLedgers holds one server's AssetLedger for each app.
type AssetLedgers struct {
	Now  time.Time              `json:"now"` // by that server's clock
	Apps map[string]AssetLedger `json:"apps"`
}

// AssetLedger lists the releases of a site whose assets are served.
type AssetLedger struct {
	Created  uint64         `json:"created"`  // distinguishes the app from a deleted one of the same name
	Seen     uint64         `json:"seen"`     // the highest release number that the server has seen
	Releases []AssetRelease `json:"releases"` // serving releases first, then the most recently stopped
	// Incomplete is true while the server has missed updates and is still querying its peers.
	Incomplete bool `json:"incomplete,omitempty"`
	// Forgotten is the last release with keep_assets off. That release and all earlier ones are not kept.
	Forgotten uint64 `json:"forgotten,omitempty"`
}

// AssetRelease is one set of deployed files.
type AssetRelease struct {
	Release uint64      `json:"release"`
	Bundle  string      `json:"bundle"`
	Layout  AssetLayout `json:"layout"`
	// Conditions are the access rules and public folders that the site had. If one is removed, the files are no longer served.
	Conditions []string `json:"conditions,omitempty"`
	// Exemptions are the access rules that the site turned off for some paths; nil if an older server made this entry.
	Exemptions []string  `json:"openings,omitzero"`
	Ended      time.Time `json:"ended,omitzero"` // when it stopped serving; zero while it serves
}

// AssetLayout lists the folders of a release that may hold public files, relative to the release's root, ".".
type AssetLayout struct {
	Root     string            `json:"root,omitempty"`      // the site's folder of static files
	Folders  map[string]string `json:"folders,omitempty"`   // by URL prefix
	Builds   []string          `json:"builds,omitempty"`    // folders that may hold a build of the app's framework
	NuxtBase string            `json:"nuxt_base,omitempty"` // NUXT_APP_BASE_URL, which replaces the base of a build
	Shared   []string          `json:"shared,omitempty"`    // paths that persist across releases
}

// ActionsKeyVariable gives a build of Next.js the key for its server actions.
const ActionsKeyVariable = "NEXT_SERVER_ACTIONS_ENCRYPTION_KEY"

// ActionsKey is that key of a running release; empty if it has none.
type ActionsKey struct {
	Key string `json:"key"`
}
