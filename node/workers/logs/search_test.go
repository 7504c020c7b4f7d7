package logs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
)

// The literal prefilter must never reject a line that the pattern matches.
func FuzzFilter(f *testing.F) {
	for pattern, line := range map[string]string{
		"timeout|refused": "was refused", "(?i)disk": "DI\u017f\u212a", "(?i)é": "É", "a(?i)b|CD": "CD", "x|": "y",
		"a\uFFFDb": "a\xffb", `^\d+ (GET|POST)+$`: "1 POST", "(abc)?d": "d", "(abc){0,2}d": "d", "[Ee]rror": "Error",
		"GET 200": "GET \x1b[32m200",
	} {
		f.Add(pattern, line)
	}
	f.Fuzz(func(t *testing.T, pattern, line string) {
		re, err := regexp.Compile(pattern)
		if err == nil && (Query{Grep: re}).picks(Line{Text: line}) && !newFilter(re).mayMatch([]byte(line)) {
			t.Errorf("%q hides %q", pattern, line)
		}
	})
}

// storedFile writes a log file and opens it for reading backwards.
func storedFile(t *testing.T, text string, gz bool) *back {
	t.Helper()
	data := bytes.NewBufferString(text)
	if gz {
		data = new(bytes.Buffer)
		w := gzip.NewWriter(data)
		_, err := w.Write([]byte(text))
		if err = errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, data.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	b, err := openBack(path, gz)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.close)
	return b
}

func TestSearchFindsEachMatchOnce(t *testing.T) {
	// The text needs more than one pass, has a line longer than one read, and lacks the final newline.
	text := numbered(0, 45_000) + strings.Repeat("y", 2*plainStep) + "777 \n\n777 "
	for _, q := range []Query{{}, {Grep: regexp.MustCompile("777 ")}} {
		want := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return !q.picks(Line{Text: line}) })
		slices.Reverse(want)
		for _, gz := range []bool{false, true} {
			t.Run(fmt.Sprint(q.Grep, gz), func(t *testing.T) {
				b, s := storedFile(t, text, gz), newSearch(t.Context(), q)
				s.buffer = make([]byte, maxStored)
				var got []string
				line, ok, err := b.prev(s)
				if gz && q.Grep != nil && b.off != 0 {
					t.Error("a rare pattern needs a second pass")
				}
				for ; ok; line, ok, err = b.prev(s) {
					if q.picks(Line{Text: string(line)}) {
						got = append(got, string(line))
					}
				}
				if err != nil || !slices.Equal(got, want) || s.Done != b.size {
					t.Errorf("%d of %d lines, %d of %d bytes: %v", len(got), len(want), s.Done, b.size, err)
				}
			})
		}
	}
}

func TestWaitingSearchReportsProgress(t *testing.T) {
	b, _ := openBook(t)
	printed(t, b, "shop", Policy{}, "one\n")
	for range queriesAtOnce {
		b.turns <- struct{}{}
	}
	got := stored(t, b, Query{Lines: 1, Progress: func(p Progress) error {
		if p.Total == 0 {
			<-b.turns
		}
		return nil
	}})
	if len(got) != 1 {
		t.Errorf("lines: %q", got)
	}
}

// Request loggers colour parts of a line, but operators search for the text as the terminal shows it.
func TestSearchSeesThroughColours(t *testing.T) {
	const line = "\x1b[0mPOST /posts \x1b[38;5;2m201\x1b[0m 5 ms\x1b[m"
	for pattern, want := range map[string]bool{"POST /posts 201": true, "(?i)^post.* 201 5 ms$": true, `\x1b\[38`: true, "posts 404": false} {
		q := Query{Grep: regexp.MustCompile(pattern)}
		found := string(newFilter(q.Grep).appendMatches(nil, []byte("other\x1b[\n"+line+"\n\x1b")))
		if (found == line+"\n") != want || q.picks(Line{Text: line}) != want {
			t.Errorf("%s: found %q, picked: %v", pattern, found, q.picks(Line{Text: line}))
		}
	}
}
