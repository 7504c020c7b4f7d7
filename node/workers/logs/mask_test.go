package logs

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/portable/secrets"
)

// timeStoring returns how long a text takes from a worker's pipe into its file.
func timeStoring(b *testing.B, slot *Slot, text string, mask *secrets.Mask) time.Duration {
	b.Helper()
	outReader, out, err := Pipe()
	if err != nil {
		b.Fatal(err)
	}
	errReader, errs, err := Pipe()
	if err != nil {
		b.Fatal(err)
	}
	begun := time.Now()
	run := slot.Attach(outReader, errReader, [2][]byte{}, mask)
	_, err = out.WriteString(text)
	if err != nil {
		b.Fatal(err)
	}
	out.Close()
	errs.Close()
	run.Wait(limit)
	return time.Since(begun)
}

// BenchmarkMask compares the logs of an app with ten secrets to those of one with none, in turns.
func BenchmarkMask(b *testing.B) {
	var text strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&text, `{"level":30,"time":%d,"reqId":"%s","path":"/orders/%d","msg":"request completed"}`+"\n", 1800000000+i,
			rand.Text(), i)
	}
	for _, shortest := range []int{8, 24} {
		b.Run(fmt.Sprint("shortest-", shortest), func(b *testing.B) {
			values := []string{rand.Text()[:shortest]}
			for range 9 {
				values = append(values, rand.Text())
			}
			book := Open(Options{Dir: b.TempDir(), Logger: hclog.NewNullLogger()})
			defer book.Close()
			slot, mask := book.Slot("app", 0, Policy{}), secrets.NewMask(values)
			defer slot.Close()
			var ratios []float64
			for b.Loop() {
				plain := timeStoring(b, slot, text.String(), nil)
				ratios = append(ratios, float64(timeStoring(b, slot, text.String(), mask))/float64(plain))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "ratio")
		})
	}
}
