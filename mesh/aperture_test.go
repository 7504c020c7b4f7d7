package mesh

import (
	"slices"
	"testing"
)

func TestApertureHoldsASampleOfEachGroup(t *testing.T) {
	all := names(1000)
	groups := [][]string{all[:1], all[1:4], all[4:34], all[500:]}
	fastReaders, widest := make(map[string]int), 0
	for i, self := range all {
		chosen := chooseAperture(self, slices.Delete(slices.Clone(all), i, i+1), apertureInput{size: DefaultSampleSize, groups: &groups})
		for _, group := range groups {
			others := slices.DeleteFunc(slices.Clone(group), func(name string) bool { return name == self })
			want := min(len(others), DefaultSampleSize)
			followed := slices.DeleteFunc(others, func(name string) bool {
				_, isChosen := chosen[name]
				return !isChosen
			})
			if len(followed) < want {
				t.Fatalf("%s follows %d of a group of %d", self, len(followed), len(group))
			}
		}
		for name, isCrowded := range chosen {
			if !isCrowded {
				fastReaders[name]++
			}
		}
		widest = max(widest, len(chosen))
	}
	if limit := 1 + 3 + 3*DefaultSampleSize; widest > limit {
		t.Errorf("a node follows %d peers, want at most %d", widest, limit)
	}
	for name, readers := range fastReaders {
		if readers > (maxReaderFactor+1)*DefaultSampleSize {
			t.Errorf("%s sends every record to %d readers", name, readers)
		}
	}
}
