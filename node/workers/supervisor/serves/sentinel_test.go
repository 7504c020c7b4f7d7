package serves

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestCountVotes(t *testing.T) {
	votes := map[string]vote{"me": {epoch: 2, isSelf: true}, "other": {epoch: 2}, "older": {epoch: 1}, "newer": {epoch: 3},
		"closed": {err: errors.New("refused")}, "silent": {err: errors.New("timeout"), noContact: true},
		"misses": {epoch: 2, isSelf: true, misses: true}}
	for replies, want := range map[string]string{
		"me me me": "yes", "me me closed": "yes", "me me silent": "yes", "me older closed": "yes", "me": "yes",
		"me me newer": "no", "other other me": "no", "newer silent silent": "no",
		"me closed closed": "no answer", "me closed silent": "no answer", "closed closed closed": "no answer",
		"me me silent silent": "no answer", "me silent silent": "cut off", "closed silent silent": "cut off",
		"me me misses": "yes", "me misses misses": "cut off", "me misses silent": "cut off",
	} {
		var all []vote
		for word := range strings.FieldsSeq(replies) {
			all = append(all, votes[word])
		}
		err := countVotes(all)
		if outcomes := map[string]bool{"yes": err == nil, "no": isDefiniteNo(err), "no answer": errors.Is(err, errInconclusive),
			"cut off": errors.Is(err, ErrCutOff)}; !outcomes[want] {
			t.Errorf("%s: %v, want %s", replies, err, want)
		}
	}
}

func TestIsSameHost(t *testing.T) {
	for _, c := range []struct {
		name, addr string
		want       bool
	}{
		{"127.0.1.1", "127.0.0.1:6380", true}, {"localhost", "127.0.0.1:6380", true}, {"192.0.2.77", "127.0.0.1:6380", false},
		{"192.0.2.77", "192.0.2.77:6380", true}, {"127.0.0.1", "192.0.2.77:6380", false},
	} {
		if got, err := isSameHost(t.Context(), c.name, c.addr); got != c.want || err != nil {
			t.Errorf("%s and %s: %v, %v", c.name, c.addr, got, err)
		}
	}
}

func TestPrimaryStaysPausedWhileItMayBeReplaced(t *testing.T) {
	me, replaces, silent := vote{isSelf: true}, vote{isSelf: true, replaces: true}, vote{noContact: true}
	for name, c := range map[string]struct {
		third       vote
		sinceCutOff time.Duration
		isPaused    bool
	}{
		"the split has ended in time":      {me, time.Second, false},
		"a failover has begun":             {replaces, time.Hour, true},
		"the split has ended for only one": {silent, time.Second, true},
		"a standby's server has failed":    {silent, time.Hour, false},
	} {
		err := checkNoFailover([]vote{me, me, c.third}, c.sinceCutOff)
		if errors.Is(err, ErrCutOff) != c.isPaused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
