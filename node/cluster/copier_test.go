package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
)

func TestCopierRetriesAndBeginsAgainWithAReturnedPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, peer := NewCopier(&View{}), mesh.Member{Name: "a", ID: "a", Since: time.Now()}
		var positions []uint64
		copyOne := func(_ context.Context, _ *api.Client, position uint64) (uint64, error) {
			positions = append(positions, position)
			if len(positions) == 2 {
				return 99, errors.New("no answer")
			}
			return position + 1, nil
		}
		for round := range 3 {
			if round == 2 {
				peer.Since = time.Now()
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			c.Wake()
			c.Run(ctx, func(ctx context.Context) bool { return c.CopyWith(ctx, []mesh.Member{peer}, copyOne) })
			cancel()
		}
		if !slices.Equal(positions, []uint64{0, 1, 1, 0}) {
			t.Errorf("got the positions %v, want 1 again after the failure, and 0 after the return", positions)
		}
	})
}
