package nodejs

import "testing"

func TestChoiceOfAVersion(t *testing.T) {
	here := []string{localPlatform()}
	all := []release{{"v25.1.0", false, here}, {"v24.9.0", "Krypton", nil}, {"v24.8.0", "Krypton", here}, {"v24.1.0", false, here},
		{"v22.3.0", "Jod", here}, {"../v99.0.0", "Bad", here}}
	for want, ranges := range map[string][]string{
		"v24.8.0": {">=22"}, "v25.1.0": {">=25"}, "v22.3.0": {">=18", "22"}, "v24.1.0": {"24.1.0", "20"}, "": {"19"},
	} {
		if got := chooseVersion(all, ranges); got != want {
			t.Errorf("%q: got %q, want %q", ranges, got, want)
		}
	}
}
