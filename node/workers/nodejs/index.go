package nodejs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"

	"meshnode/node/portable/text/versions"
)

// release is an entry of index.json.
type release struct {
	Version string   `json:"version"`
	LTS     any      `json:"lts"` // false, or the LTS codename
	Files   []string `json:"files"`
}

// Index lists the builds for this server's platform, the newest first.
type Index []release

// FetchIndex returns the mirror's builds, if it begins to answer within patience. With an error, it returns the cached builds.
func (m Mirror) FetchIndex(ctx context.Context, patience time.Duration) (Index, error) {
	var text bytes.Buffer
	var all []release
	err := m.downloadFile(ctx, "index.json", &text, limits{maxListBytes, patience, listTimeout})
	if err == nil && json.Unmarshal(text.Bytes(), &all) != nil {
		err = errors.New("the mirror's index.json is not a list of versions")
	}
	if err != nil {
		all = m.pruneAndListCache()
	}
	return newIndex(all), err
}

func newIndex(all []release) Index {
	all = slices.DeleteFunc(all, func(r release) bool { return !IsVersion(r.Version) || !slices.Contains(r.Files, localPlatform()) })
	slices.SortFunc(all, func(a, b release) int { return semver.MustParse(b.Version).Compare(semver.MustParse(a.Version)) })
	return all
}

// IsVersion reports whether text is like v24.1.0, and so safe in a path.
func IsVersion(text string) bool {
	number, hasPrefix := strings.CutPrefix(text, "v")
	v, err := semver.StrictNewVersion(number)
	return hasPrefix && err == nil && v.Prerelease() == ""
}

// ResolveAlias returns the major version that an alias stands for. It returns other text unchanged.
func (all Index) ResolveAlias(text string) string {
	var ltsMajors []string
	for _, r := range all {
		major := versions.Major(r.Version)
		codename, isLTS := r.LTS.(string)
		if isLTS {
			ltsMajors = slices.Compact(append(ltsMajors, major))
		}
		aliases := []string{versions.CurrentLTS, "lts/" + strings.ToLower(codename), "lts/-" + strconv.Itoa(len(ltsMajors)-1)}
		if text == versions.Newest || (isLTS && slices.Contains(aliases, text)) {
			return major
		}
	}
	return text
}

// FindBest returns the newest version within all ranges, preferring one with long-term support, or "".
func (all Index) FindBest(ranges ...string) (best string) {
	for _, r := range all {
		_, isLTS := r.LTS.(string)
		switch {
		case !versions.Satisfies(r.Version, ranges...):
		case isLTS:
			return r.Version
		case best == "":
			best = r.Version
		}
	}
	return best
}
