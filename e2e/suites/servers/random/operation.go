package random

import (
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
)

// operation describes an operator's action or a fault.
type operation struct {
	name       string
	weight     int                                                // relative chance of being drawn
	targets    func(s *state) []string                            // eligible apps or servers; "" is the cluster
	do         func(w *world, target string, via *lab.Node) error // via is the node that receives the command
	update     func(s *state, target string)                      // updates the expected state
	interim    func(s *state, target string)                      // a further state that clients may see meanwhile; may be nil
	mayLose    func(target string, lost loss) bool                // losses that the manual allows; nil = none
	outage     bool                                               // a server is away for a while, so workers may move
	waits      bool                                               // the command waits, so a fault can interrupt it
	interrupts bool                                               // it can happen during a command; changes no state
	timeout    time.Duration                                      // to reach the expected state; 0 = the command waits for it
}

func operations() []operation {
	return slices.Concat(commandOperations(), serverOperations(), temporaryOperations(), faults(), lostServerOperations())
}

func findOperation(name string) (operation, bool) {
	all := operations()
	i := slices.IndexFunc(all, func(o operation) bool { return o.name == name })
	if i < 0 {
		return operation{}, false
	}
	return all[i], true
}

// wholeCluster is the target of operations that name no app or server.
func wholeCluster(*state) []string { return []string{""} }

func noChange(*state, string) {}

// anyOfApp allows any loss of the target app.
func anyOfApp(app string, lost loss) bool { return lost.app == app }

// streamsOfApp allows the losses caused by replacing an app's workers: streams end after the drain timeout, and sticky clients move.
func streamsOfApp(app string, lost loss) bool { return lost.app == app && lost.isBoundToWorker() }

func joinNames(names []string) string { return strings.Join(names, ", ") }
