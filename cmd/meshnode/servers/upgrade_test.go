package servers

import "testing"

func TestVersionsAreOrderedByNumberThenByCommitTime(t *testing.T) {
	ascending := []string{
		"v0.0.0-20261218155218-27cec30abcde",
		"v0.0.0-20270109202257-b16fbeccb6f6",
		"0.2.0+20270110093000.ffffffffffff",
		"0.2.0+20270111093000.000000000000",
		"0.10.0+20270101093000.1a2b3c4d5e6f",
	}
	for i, a := range ascending {
		for j, b := range ascending {
			if isNewer(a, b) != (i > j) {
				t.Errorf("isNewer(%s, %s) = %t", a, b, i <= j)
			}
		}
	}
}

func TestBuildsWithoutAnOrderDoNotBlockAnUpgrade(t *testing.T) {
	const build = "0.2.0+20270110093000.1a2b3c4d5e6f"
	for _, other := range []string{"dev", "0.2.0", build + ".dirty"} {
		if isNewer(build, other) || isNewer(other, build) {
			t.Errorf("one of %s and %s counts as newer", build, other)
		}
	}
}
