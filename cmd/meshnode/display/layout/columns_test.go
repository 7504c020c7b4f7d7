package layout

import "testing"

func TestWidth(t *testing.T) {
	for text, want := range map[string]int{"": 0, "api": 3, "↺ é": 3, "магазин": 7, "店舗 1": 6, "e\u0301": 1, "한글": 4, "ＡＢ": 4, "🚀": 2, "नमस्ते": 4} {
		if got := Columns(text); got != want {
			t.Errorf("%q: %d columns, want %d", text, got, want)
		}
	}
}
