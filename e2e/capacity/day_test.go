package capacity

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"slices"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/node/api"
	figure "meshnode/node/monitor/capacity"
)

// askDemand has the job's own code answer one line for each figure.
const askDemand = `const demand = new (require(process.argv[1]).Demand)({ min: 0, max: 30, calm: 600 });
readline.createInterface({ input: process.stdin }).on('line', (line) => console.log(JSON.stringify(demand.observe(...JSON.parse(line)))));`

// day is three permanent servers of four cores, whose demand rises from 3 cores at night to 24 at noon.
type day struct {
	random  *rand.Rand
	drift   float64
	history []float64 // of the demand, the newest first
}

// takeStep returns the figure after five more seconds. Each step has 15 % of noise, and a drift of 3 % lasts for minutes.
func (d *day) takeStep(now float64, temporary int) *api.Capacity {
	d.drift = 0.97*d.drift + 0.03*math.Sqrt(1-0.97*0.97)*d.random.NormFloat64()
	demand := (13.5 - 10.5*math.Cos(2*math.Pi*now/86400)) * (1 + d.drift + 0.15*d.random.NormFloat64())
	d.history = slices.Insert(d.history[:min(len(d.history), figure.Steps-1)], 0, demand)
	servers := make([]figure.Server, 3+temporary)
	for i := range servers {
		servers[i] = figure.Server{Name: fmt.Sprint(i), Temporary: i >= 3, Usage: &api.LocalUsage{Cores: 4}}
		for _, demand := range d.history {
			servers[i].Usage.Steps = append(servers[i].Usage.Steps,
				api.UsageStep{Spread: min(demand/float64(len(servers)), 3.9), Node: 0.1})
		}
	}
	return figure.Estimate(servers, 0.6)
}

func TestNoisyDayReversesRarely(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for seed := range uint64(3) {
		job := exec.CommandContext(t.Context(), "node", "-e", askDemand, lab.Path(t, "deploy/examples/cloud/demand.js"))
		in, _ := job.StdinPipe()
		out, _ := job.StdoutPipe()
		if err := job.Start(); err != nil {
			t.Fatal(err)
		}
		d, questions, answers := day{random: rand.New(rand.NewPCG(seed, 1))}, json.NewEncoder(in), json.NewDecoder(out)
		var booting []float64 // when each is up
		var own, most, direction, reversals, full int
		turn := func(to int) {
			if direction == -to {
				reversals++
			}
			direction = to
		}
		for now := 0.0; now < 86400; now += 5 {
			for ; len(booting) > 0 && booting[0] <= now; booting = booting[1:] {
				own++
			}
			c := d.takeStep(now, own)
			var want struct{ Least, Most int }
			if err := errors.Join(questions.Encode([]any{now, c, own}), answers.Decode(&want)); err != nil {
				t.Fatal(err)
			}
			for ; own+len(booting) < want.Least; turn(1) {
				booting = append(booting, now+90)
			}
			if own > want.Most {
				own--
				turn(-1)
			}
			if most = max(most, own); c.Load > 0.9 {
				full++
			}
		}
		_, _ = in.Close(), job.Wait()
		t.Logf("seed %d: %d reversals, at most %d temporary servers, %d at midnight", seed, reversals, most, own)
		if reversals > 4 || most < 8 || most > 12 || own > 0 || full > 0 {
			t.Errorf("want at most four reversals, 8 to 12 servers at noon and none at night; %d steps were above 90 %%", full)
		}
	}
}
