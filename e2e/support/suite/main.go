package suite

import (
	"flag"
	"fmt"
	"strconv"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

var (
	long   = flag.Bool("long", false, "run each test at its full size")
	update = flag.Bool("update", false, "write the results into e2e/FAULTS.md and e2e/CLUSTER50.md")
)

// Times is how often the address suite repeats each fault. It is declared here because both folders of that suite get the same flags.
var Times = flag.Int("times", 20, "how often each fault of an address is repeated")

// Full reports whether tests run at their full size.
func Full() bool { return *long }

// Span picks the duration of a test phase: full with -long, otherwise short.
func Span(short, full time.Duration) time.Duration {
	if Full() {
		return full
	}
	return short
}

// Main runs a suite and removes what its tests shared. Under -short it runs nothing: package smoke has the short tests.
func Main(m *testing.M) int {
	if flag.Parse(); testing.Short() {
		fmt.Println("skipped: -short leaves out this suite")
		return 0
	}
	// A busy machine has too little CPU left for many clusters at a time.
	if parallel, err := strconv.Atoi(testFlag("parallel")); err == nil && parallel > 2 && lab.Crowded() {
		if err := flag.Set("test.parallel", "2"); err != nil {
			panic(err)
		}
		fmt.Println("two tests at a time: others use the processors too")
	}
	code := m.Run()
	lab.Cleanup()
	fixture.Cleanup()
	return code
}

// MainLong is Main for a suite below e2e/long that takes about the given time. It refuses to start if go test's timeout is too short,
// because an aborted run leaves servers and namespaces behind.
func MainLong(m *testing.M, takes time.Duration) int {
	flag.Parse()
	*long = true
	limit, err := time.ParseDuration(testFlag("timeout"))
	if err == nil &&
		limit > 0 &&
		limit <= takes &&
		testFlag("list") == "" &&
		!testing.Short() {
		fmt.Printf("this suite takes up to %.0f minutes, and go test would end it after %s; add -timeout=0\n", takes.Minutes(), limit)
		return 1
	}
	return Main(m)
}

func testFlag(name string) string { return flag.Lookup("test." + name).Value.String() }
