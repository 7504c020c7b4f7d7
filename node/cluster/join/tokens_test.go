package join

import (
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/mesh/admit"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// redeemer asks a node with a token.
func redeemer(t *testing.T, token string) *applicant {
	t.Helper()
	parsed, err := admit.ParseToken(token)
	if err != nil {
		t.Fatal(err)
	}
	return &applicant{j: newKeyless(t, config.Settings{Node: "new"}, io.Discard), token: &parsed}
}

func TestToken(t *testing.T) {
	key := testKey(t)
	j := newSeed(t, key)
	create := func(r api.TokenRequest) (api.NewToken, error) {
		return j.Admissions.createToken(t.Context(), api.Request{}, r)
	}
	for _, bad := range []api.TokenRequest{{}, {Seconds: 60}, {Seconds: -1, Uses: 1}, {Seconds: 60, Uses: 1 << 20}, {Seconds: 1 << 40, Uses: 1}} {
		if _, err := create(bad); api.CodeOf(err) != api.CodeInvalid {
			t.Errorf("%+v: %v", bad, err)
		}
	}
	made, err := create(api.TokenRequest{Seconds: 3600, Uses: 1})
	if err != nil {
		t.Fatal(err)
	}
	got, err := redeemer(t, made.Text).ask(t.Context(), j.Addr)
	if err != nil || got == nil || *got != *key {
		t.Fatalf("%v", err)
	}
	if tr := Trusted(j.Cluster.State(), "new-1", nil); tr == nil || tr.By != spec.TrustedByToken {
		t.Errorf("%+v", tr)
	}
	if _, err := redeemer(t, made.Text).ask(t.Context(), j.Addr); err == nil || !strings.Contains(err.Error(), "has been used") {
		t.Errorf("a second use: %v", err)
	}
	expired := strings.Repeat("0", 64)
	j.tokenIs(t, expired, spec.Token{Made: 100, Expires: 200, Uses: 1})
	if why := j.Admissions.tokenFault(t.Context(), expired, time.Now()); !strings.Contains(why, "has expired at 1970-01-01") {
		t.Error(why)
	}
	list, err := j.Admissions.tokens(t.Context(), api.Request{}, api.None{})
	if err != nil || len(list) != 2 || !list[0].Expired || list[0].ID != expired[:8] || list[1].Uses != 0 || list[1].ID != made.ID {
		t.Errorf("%+v, %v", list, err)
	}
	if err := j.Admissions.revoke(t.Context(), ""); api.CodeOf(err) != api.CodeNotFound {
		t.Error(err)
	}
	if err := j.Admissions.revoke(t.Context(), made.ID); err != nil {
		t.Error(err)
	}
	if _, err := redeemer(t, made.Text).ask(t.Context(), j.Addr); err == nil || !strings.Contains(err.Error(), "not known") {
		t.Errorf("after it was revoked: %v", err)
	}
}

func (j *Joiner) tokenIs(t *testing.T, hash string, token spec.Token) {
	t.Helper()
	if _, err := j.Cluster.Propose(t.Context(), fsm.Command{Token: &fsm.Token{Hash: hash, Make: &token, Time: token.Made}}); err != nil {
		t.Fatal(err)
	}
}

// TestTokenAtTheSameTime has two newcomers come with one token for one.
func TestTokenAtTheSameTime(t *testing.T) {
	key := testKey(t)
	j := newSeed(t, key)
	made, err := j.Admissions.createToken(t.Context(), api.Request{}, api.TokenRequest{Seconds: 3600, Uses: 1})
	if err != nil {
		t.Fatal(err)
	}
	var keys [2]*peerport.Key
	var errs [2]error
	var wait sync.WaitGroup
	for i := range keys {
		a := redeemer(t, made.Text)
		wait.Go(func() { keys[i], errs[i] = a.ask(t.Context(), j.Addr) })
	}
	wait.Wait()
	if (keys[0] == nil) == (keys[1] == nil) || (errs[0] == nil) == (errs[1] == nil) {
		t.Errorf("%v and %v were let in, %v, %v", keys[0] != nil, keys[1] != nil, errs[0], errs[1])
	}
}

// TestTokenOfAnotherCluster is not told to a server that is not of the token's cluster.
func TestTokenOfAnotherCluster(t *testing.T) {
	j, other := newSeed(t, testKey(t)), testKey(t)
	print, err := other.Fingerprint()
	if err != nil {
		t.Fatal(err)
	}
	token, err := admit.NewToken(print)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := redeemer(t, token.String()).ask(t.Context(), j.Addr); err == nil ||
		!strings.Contains(err.Error(), "from another cluster") {
		t.Error(err)
	}
	if s := j.Admissions.Stats(); s.Places != 0 || s.Refused != 0 {
		t.Errorf("the desk was asked: %+v", s)
	}
}

func TestGivenToken(t *testing.T) {
	if token, err := givenToken(config.Settings{}); token != nil || err != nil {
		t.Errorf("%v, %v", token, err)
	}
	if _, err := givenToken(config.Settings{Token: "mt1-x"}); !errors.Is(err, admit.ErrToken) || !strings.Contains(err.Error(), "MESHNODE_TOKEN") {
		t.Error(err)
	}
	if _, err := givenToken(config.Settings{TokenFile: "/nowhere/token"}); err == nil || !strings.Contains(err.Error(), "-token-file /nowhere/token: no such file") {
		t.Error(err)
	}
}
