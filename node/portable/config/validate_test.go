package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestSettingsAtTheirLimits(t *testing.T) {
	for i, tt := range []struct {
		flag  string
		limit int
		set   func(*Settings, int)
	}{
		{"cores", 1024, func(s *Settings, n int) { s.Cores = n }},
		{"cores", 0, func(s *Settings, n int) { s.Cores = -n }},
		{"weight", 100, func(s *Settings, n int) { s.Weight = float64(n) }},
		{"weight", 100, func(s *Settings, n int) { s.Weight = 1 / float64(n) }},
		{"join", 64, func(s *Settings, n int) { s.Join = slices.Repeat([]string{"h:1"}, n) }},
		{"node", 63, func(s *Settings, n int) { s.Node = "azAZ09._-" + strings.Repeat("x", n-9) }},
		{"zone", 0, func(s *Settings, n int) { s.Zone = strings.Repeat("-", n) + "z" }},
		{"tag", 63, func(s *Settings, n int) { s.Tags["k"] = strings.Repeat("x", n) }},
		{"tag", 32, func(s *Settings, n int) {
			for k := range n {
				s.Tags[fmt.Sprint(k)] = ""
			}
		}},
		{"insecure", 0, func(s *Settings, n int) { s.Insecure, s.TokenFile = n > 0, "/t" }},
		{"insecure", 0, func(s *Settings, n int) { s.Insecure, s.Token = n > 0, "t" }},
	} {
		for _, n := range []int{tt.limit, tt.limit + 1} {
			s := Settings{Node: "n", Bind: ":1", DataDir: "/d", LogLevel: "info", Tags: map[string]string{}}
			tt.set(&s, n)
			if err := s.Validate(); (err == nil) != (n == tt.limit) || (err != nil && !strings.HasPrefix(err.Error(), "-"+tt.flag+":")) {
				t.Errorf("case %d, %s with %d: got %v", i, tt.flag, n, err)
			}
		}
	}
}
