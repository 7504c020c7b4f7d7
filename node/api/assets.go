package api

import "time"

// AssetReport says what open pages of a deployed app can still load after the next deploy.
type AssetReport struct {
	Bundle      string   `json:"bundle"`       // of the release that it describes
	KeepSeconds float64  `json:"keep_seconds"` // 0 if keep_assets turns the feature off
	MaxReleases int      `json:"max_releases"` // how many former releases are kept at most
	Prefixes    []string `json:"prefixes"`     // the URL paths below which the release has assets
	Files       int      `json:"files"`        // how many there are
	// Omitted is the number of assets beyond the limit of one release.
	Omitted int `json:"omitted,omitempty"`
	// Unlisted are folders of the project with hashed scripts that no rule makes public, by their likely URL prefixes.
	Unlisted map[string]string `json:"unlisted,omitempty"`
	// GivenUp are the guards and folders of the former release that this one lacks. Former releases are forgotten then.
	GivenUp []string `json:"given_up,omitempty"`
	// ProgramPrefixes are the entries of the key assets whose folders hold the app's own program.
	ProgramPrefixes []string `json:"program_prefixes,omitempty"`
	// EmptyPrefixes are the entries of the key assets for which the release has no file.
	EmptyPrefixes []string `json:"empty_prefixes,omitempty"`
	// ActionsKeyChanged says that Next.js's server actions of the former release have another key.
	ActionsKeyChanged bool `json:"actions_key_changed,omitempty"`
}

// AssetLedgers are the ledgers of one server, by app.
type AssetLedgers struct {
	Now  time.Time              `json:"now"` // by that server's clock
	Apps map[string]AssetLedger `json:"apps"`
}

// AssetLedger lists the releases of a site whose assets are served.
type AssetLedger struct {
	Created  uint64         `json:"created"`  // the identity of the app
	Seen     uint64         `json:"seen"`     // the highest release number that the server has seen
	Releases []AssetRelease `json:"releases"` // those that serve come first, then the one that stopped last
	// Incomplete says that the server has missed something, and still asks its peers.
	Incomplete bool `json:"incomplete,omitempty"`
	// Forgotten is the last release that had the feature off. Nothing up to it is kept.
	Forgotten uint64 `json:"forgotten,omitempty"`
}

// AssetRelease is one set of deployed files.
type AssetRelease struct {
	Release uint64      `json:"release"`
	Bundle  string      `json:"bundle"`
	Layout  AssetLayout `json:"layout"`
	// Conditions are the guards and public folders that the site had. Without one of them, the files are no longer served.
	Conditions []string `json:"conditions,omitempty"`
	// Openings are the guards that its locations lifted; nil if the server that wrote the entry does not record them.
	Openings []string  `json:"openings,omitzero"`
	Ended    time.Time `json:"ended,omitzero"` // when it stopped serving; zero while it serves
}

// AssetLayout says where a bundle may have public files. Folders are relative to its top, which is ".".
type AssetLayout struct {
	Root     string            `json:"root,omitempty"`
	Folders  map[string]string `json:"folders,omitempty"`   // by URL prefix
	Builds   []string          `json:"builds,omitempty"`    // may hold the build of a framework that the app runs
	NuxtBase string            `json:"nuxt_base,omitempty"` // NUXT_APP_BASE_URL, which replaces the base of a build
	Shared   []string          `json:"shared,omitempty"`    // belong to no release
}
