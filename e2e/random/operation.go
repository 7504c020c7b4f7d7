package random

import (
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
)

// operation is a row of a table: something that an operator does, or that happens to a server.
type operation struct {
	name    string
	often   int                                           // often is its weight among the others (count).
	on      func(s *state) []string                       // on are the apps or servers that it can be done to now; "" is the cluster.
	do      func(w *world, on string, by *lab.Node) error // do returns what went otherwise than promised.
	then    func(s *state, on string)                     // then says what should be afterwards.
	between func(s *state, on string)                     // between says what clients may meet meanwhile, beside what was and what will be; nil = nothing else.
	costs   func(on string, lost loss) bool               // costs reports whether the manual lets it cost that; nil = it costs nothing.
	away    bool                                          // away means that a server is not there for a while, so that workers of a total may move.
	lasts   bool                                          // lasts means that a verb waits for its outcome, so that a fault can come in the middle.
	sudden  bool                                          // sudden is a fault that can come in the middle of a verb, and leads to nothing else.
	limit   time.Duration                                 // limit is how long servers may take until all is as it should be; 0 = the verb has waited for that.
}

// operations are all rows.
func operations() []operation {
	return slices.Concat(verbs(), servers(), temporaryOperations(), faults())
}

func named(name string) (operation, bool) {
	all := operations()
	i := slices.IndexFunc(all, func(o operation) bool { return o.name == name })
	if i < 0 {
		return operation{}, false
	}
	return all[i], true
}

// cluster is what an operation is done to that has no object.
func cluster(*state) []string { return []string{""} }

// same is what an operation leads to that changes nothing.
func same(*state, string) {}

// of reports whether a loss was one of an app.
func of(app string, lost loss) bool { return lost.app == app }

// streamsOf allows an operation that replaces an app's workers to end its open streams, after the drain time, and clients to come to other workers.
func streamsOf(app string, lost loss) bool { return lost.app == app && lost.lasting() }

// list is a text of names.
func list(names []string) string { return strings.Join(names, ", ") }
