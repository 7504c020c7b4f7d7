package versions

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
)

// Aliases of Node.js versions, as nvm spells them. The others are like lts/jod and lts/-1.
const (
	CurrentLTS = "lts/*"
	Newest     = "node"
	System     = "system" // the one that is installed on the servers
)

var ltsAliasRE = regexp.MustCompile(`^lts/(\*|-\d+|[a-z]+)$`)

// IsAlias reports whether text names a Node.js version without a number.
func IsAlias(text string) bool {
	return text == Newest || text == System || ltsAliasRE.MatchString(text)
}

// IsRange reports whether text is a version or a range of them.
func IsRange(text string) bool {
	_, err := semver.NewConstraint(text)
	return err == nil
}

// Satisfies reports whether a version is within all of ranges. No version is within an alias.
func Satisfies(version string, ranges ...string) bool {
	v, parseErr := semver.NewVersion(version)
	return !slices.ContainsFunc(ranges, func(text string) bool {
		wanted, err := semver.NewConstraint(text)
		return err != nil || parseErr != nil || !wanted.Check(v)
	})
}

// Major returns 24 for v24.1.0.
func Major(version string) string {
	major, _, _ := strings.Cut(strings.TrimPrefix(version, "v"), ".")
	return major
}

// IsOutOfSupport reports whether a version of Node.js no longer gets security fixes. See schedule.json in the nodejs/Release repository.
func IsOutOfSupport(version string, now time.Time) bool {
	major, err := strconv.Atoi(Major(version))
	year, month := 2016+major/2, time.May
	switch {
	case major >= 27: // one version a year, numbered like the year, and supported for three
		year = 2003 + major
	case major%2 == 1:
		year, month = 2014+major/2, time.June
	}
	return err == nil && now.After(time.Date(year, month, 1, 0, 0, 0, 0, time.UTC))
}
