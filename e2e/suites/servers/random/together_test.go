package random_test

import (
	"flag"
	"os"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/suites/servers/random"
	"meshnode/e2e/support/suite"
)

// Sequence lengths, in steps.
const (
	shortSequence = 9
	longSequence  = 40
)

var (
	duration  = flag.Duration("time", time.Hour, "with -long: how long new sequences are drawn")
	seed      = flag.Uint64("seed", 0, "repeat the sequence of this seed")
	stepsFile = flag.String("steps", "", "replay the steps in this file")
	tries     = flag.Int("tries", 25, "how many runs may be spent on shortening a sequence that fails")
)

// TestFeaturesTogether runs operations and faults one after the other on servers where every feature is in use. Without flags the
// sequence is short and always the same.
func TestFeaturesTogether(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	switch {
	case *stepsFile != "":
		raw, err := os.ReadFile(*stepsFile)
		if err != nil {
			t.Fatal(err)
		}
		steps, err := random.Parse(string(raw))
		if err != nil {
			t.Fatal(err)
		}
		random.Check(t, steps, 0)
	case *seed != 0:
		random.Check(t, random.Draw(*seed, longSequence), *tries)
	case suite.Full():
		for begun := time.Now(); time.Since(begun) < *duration && !t.Failed(); {
			seed := uint64(time.Now().Unix())
			t.Logf("seed %d", seed)
			random.Check(t, random.Draw(seed, longSequence), *tries)
		}
	default:
		projects := []random.Step{{Do: "start-temporary", On: "h5", By: "h1"}, {Do: "deploy-project-broken", On: "shipped", By: "h2"},
			{Do: "deploy-project", On: "shipped", By: "h3"}, {Do: "stop-temporary", On: "h5", By: "h1"}}
		handovers := []random.Step{{Do: "reload", On: "chat", By: "h1", Fault: "upgrade", At: "h2"}}
		random.Check(t, slices.Concat(projects, handovers, random.Draw(1, shortSequence)), 0)
	}
}
