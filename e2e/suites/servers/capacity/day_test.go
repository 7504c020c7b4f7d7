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
	figure "meshnode/node/monitor/capacity"
	"meshnode/node/portable/api"
)

// demandScript runs the autoscaler's decision code. It prints one JSON line for each capacity estimate on stdin.
const demandScript = `const demand = new (require(process.argv[1]).Demand)({ min: 0, max: 30, calm: 600 });
readline.createInterface({ input: process.stdin }).on('line', (line) => console.log(JSON.stringify(demand.observe(...JSON.parse(line)))));`

// simulatedDay models three permanent four-core servers, with a demand that rises from 3 cores at night to 24 at noon.
type simulatedDay struct {
	random  *rand.Rand
	drift   float64
	history []float64 // past demand in cores, newest first
}

// advance simulates five more seconds and returns the capacity estimate. Demand has 15 % noise per step, plus a 3 % drift that lasts for
// minutes.
func (d *simulatedDay) advance(now float64, temporary int) *api.Capacity {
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
		job := exec.CommandContext(t.Context(), "node", "-e", demandScript, lab.Path(t, "deploy/examples/cloud/demand.js"))
		in, _ := job.StdinPipe()
		out, _ := job.StdoutPipe()
		if err := job.Start(); err != nil {
			t.Fatal(err)
		}
		d, encoder, decoder := simulatedDay{random: rand.New(rand.NewPCG(seed, 1))}, json.NewEncoder(in), json.NewDecoder(out)
		var booting []float64 // the time at which each booting server is up
		var running, peak, direction, reversals, overloaded int
		setDirection := func(to int) {
			if direction == -to {
				reversals++
			}
			direction = to
		}
		for now := 0.0; now < 86400; now += 5 {
			for ; len(booting) > 0 && booting[0] <= now; booting = booting[1:] {
				running++
			}
			c := d.advance(now, running)
			var want struct{ Least, Most int }
			if err := errors.Join(encoder.Encode([]any{now, c, running}), decoder.Decode(&want)); err != nil {
				t.Fatal(err)
			}
			for ; running+len(booting) < want.Least; setDirection(1) {
				booting = append(booting, now+90)
			}
			if running > want.Most {
				running--
				setDirection(-1)
			}
			if peak = max(peak, running); c.Load > 0.9 {
				overloaded++
			}
		}
		_, _ = in.Close(), job.Wait()
		t.Logf("seed %d: %d reversals, at most %d temporary servers, %d at midnight", seed, reversals, peak, running)
		if reversals > 4 ||
			peak < 8 ||
			peak > 12 ||
			running > 0 ||
			overloaded > 0 {
			t.Errorf("want at most four reversals, 8 to 12 servers at noon and none at night; %d steps were above 90 %%", overloaded)
		}
	}
}
