package databases

import (
	"slices"
	"testing"

	"meshnode/node/portable/api"
)

func TestRehearsalIsNeverTakenForProduction(t *testing.T) {
	type nights = map[string][2]int // the first and the last with a backup, by cluster
	for name, tc := range map[string]struct {
		clusters nights
		want     []string
	}{
		"alone":                            {nights{"prod": {0, 30}}, []string{"prod"}},
		"a rehearsal runs beside it":       {nights{"prod": {0, 30}, "test": {10, 30}}, []string{"prod", "test"}},
		"lost on the day of the rehearsal": {nights{"prod": {0, 29}, "test": {30, 30}}, []string{"prod", "test"}},
		"a rehearsal has outlived it":      {nights{"prod": {0, 15}, "test": {10, 30}}, []string{"prod", "test"}},
		"a rehearsal has long ended":       {nights{"prod": {0, 30}, "test": {10, 11}}, []string{"prod"}},
		"a successor":                      {nights{"lost": {0, 10}, "prod": {11, 30}}, []string{"prod"}},
	} {
		var objects, got []string
		for cluster, span := range tc.clusters {
			for night := span[0]; night <= span[1]; night++ {
				objects = append(objects, api.SetPrefix+findNight(night).Format(nameFormat)+"-"+cluster+completeObject)
			}
		}
		complete, incomplete := listSets(objects, "", findNight(31))
		for _, rival := range listRivals(complete, incomplete, findNight(31)) {
			got = append(got, rival.cluster)
		}
		slices.Sort(got)
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: the choice is %v, want %v", name, got, tc.want)
		}
	}
}
