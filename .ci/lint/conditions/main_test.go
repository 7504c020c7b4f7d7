package main

import "testing"

func TestCheck(t *testing.T) {
	for condition, want := range map[string]string{
		"a && b && c":             "",
		"(a && b) || c":           "",
		"a && (b || c)":           "",
		"a && b && c &&\nd":       "",
		"a && b || c":             mixed,
		"a || b && c":             mixed,
		"a && b ||\nc":            mixed,
		"a || b || c || d":        crowded,
		"f(a && b, c && d) && e":  crowded,
		"(a && b) || (c && d)":    crowded,
		`a && b == "c || d || e"`: "",
	} {
		problems, err := check("a.go", "package a\nvar x = "+condition)
		if err != nil {
			t.Fatal(err)
		}
		if problems[2] != want {
			t.Errorf("%q: got %q, want %q", condition, problems[2], want)
		}
	}
}
