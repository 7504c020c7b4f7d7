package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
)

// PeerTimeout is how long a peer may take for its part of an answer: a dead one must not hold up the whole.
const PeerTimeout = time.Second

// Answer is what one server said to a question to many.
type Answer[T any] struct {
	Node  string
	Value T
	Err   error
	At    time.Time // when the server said it, by the clock of this one: half the way back
}

// Ask asks this server by here, and each of the others by there, all at once. It returns when all have answered, in the order of their names. Each has as long
// as ctx lasts.
func Ask[T any](ctx context.Context, v *View, others []mesh.Member, here func(context.Context) (T, error), there func(context.Context, *api.Client) (T, error)) []Answer[T] {
	out := make([]Answer[T], len(others)+1)
	var wait sync.WaitGroup
	ask := func(i int, name string, question func() (T, error)) {
		wait.Go(func() {
			begun := time.Now()
			value, err := question()
			out[i] = Answer[T]{Node: name, Value: value, Err: err, At: begun.Add(time.Since(begun) / 2)}
		})
	}
	for i, m := range others {
		ask(i, m.Name, func() (T, error) { return there(ctx, v.Client(m)) })
	}
	ask(len(others), v.Node, func() (T, error) { return here(ctx) })
	wait.Wait()
	slices.SortFunc(out, func(a, b Answer[T]) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

// Others are the members that are up, without this server.
func (v *View) Others() []mesh.Member {
	return v.othersThat(func(m mesh.Member) bool { return m.Status.Up() })
}

// Stayed are the other members that have not left, whether or not they are up. A temporary one that has failed is not expected back.
func (v *View) Stayed() []mesh.Member {
	return v.othersThat(func(m mesh.Member) bool { return !m.IsGone() })
}

func (v *View) othersThat(are func(mesh.Member) bool) []mesh.Member {
	var out []mesh.Member
	for name, m := range v.Members() {
		if name != v.Node && are(m) {
			out = append(out, m)
		}
	}
	return out
}
