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
	// Unlisted are folders of the project with hashed scripts that no rule makes public.
	Unlisted []string `json:"unlisted,omitempty"`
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
}

// AssetRelease is one set of deployed files.
type AssetRelease struct {
	Release uint64      `json:"release"`
	Bundle  string      `json:"bundle"`
	Layout  AssetLayout `json:"layout"`
	// Conditions are the guards and public folders that the site had. Without one of them, the files are no longer served.
	Conditions []string  `json:"conditions,omitempty"`
	Ended      time.Time `json:"ended,omitzero"` // when it stopped serving; zero while it serves
}

// AssetLayout says where a bundle may have public files. Folders are relative to its top, which is ".".
type AssetLayout struct {
	Root    string            `json:"root,omitempty"`
	Folders map[string]string `json:"folders,omitempty"` // by URL prefix
	Builds  []string          `json:"builds,omitempty"`  // may hold the build of a framework that the app runs
	Shared  []string          `json:"shared,omitempty"`  // belong to no release
}
