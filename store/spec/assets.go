package spec

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Limits of Assets.
const (
	// MaxAssetFolders is the largest number of Assets.Folders.
	MaxAssetFolders = 16
	// DefaultKeepAssets and MaxKeepAssets are the default and the maximum of Assets.Keep.
	DefaultKeepAssets = 24 * time.Hour
	MaxKeepAssets     = 90 * 24 * time.Hour
)

// Assets selects the files of a deployed site that are still served after their release is replaced.
type Assets struct {
	// Folders are the absolute paths of public folders by URL prefix, in addition to root and the folders of known frameworks.
	Folders map[string]string `json:"folders,omitempty"`
	// Keep is how long a release's assets are served after it has stopped serving (seconds); 0 for a day, negative to serve none.
	Keep float64 `json:"keep_seconds,omitempty"`
}

// IsZero reports whether no option is set.
func (a Assets) IsZero() bool { return len(a.Folders) == 0 && a.Keep == 0 }

// KeepTime returns Keep as a duration, with the default applied. 0 means that the feature is off.
func (a Assets) KeepTime() time.Duration {
	if a.Keep == 0 {
		return DefaultKeepAssets
	}
	return Seconds(max(a.Keep, 0))
}

// KeepsAssets reports whether the proxy serves the app's old assets. That requires uploaded files (a Bundle), HTTP and no password.
func (a App) KeepsAssets() bool {
	return !a.Bundle.IsZero() &&
		a.Web.IsHTTP() &&
		a.Web.Assets.KeepTime() > 0 &&
		!a.NeedsPassword()
}

// validate checks the limits; the negated comparison also rejects NaN. passable requires valid UTF-8 without NUL bytes.
func (a Assets) validate() error {
	var problems []error
	if !(a.Keep <= MaxKeepAssets.Seconds()) {
		problems = append(problems, errors.New("web.keep_assets: at most 90d are allowed"))
	}
	if len(a.Folders) > MaxAssetFolders {
		return fmt.Errorf("web.assets: %d folders, at most %d are allowed", len(a.Folders), MaxAssetFolders)
	}
	for _, prefix := range slices.Sorted(maps.Keys(a.Folders)) {
		if !isCanonicalPath(prefix) || strings.ContainsAny(prefix, "?#*%") {
			problems = append(problems, fmt.Errorf("web.assets: %q is not a URL prefix like /assets", clip(prefix)))
		}
		if dir := a.Folders[prefix]; !filepath.IsAbs(dir) || !passable(dir) {
			problems = append(problems, fmt.Errorf("web.assets: %q is not an absolute path", clip(dir)))
		}
	}
	return errors.Join(problems...)
}
