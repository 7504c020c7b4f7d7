package join

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"meshnode/mesh/admit"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/config"
)

// askEvery is the pause between two requests for admission.
const askEvery = time.Second

// maxMisproved is how many times a server may answer that was not told the code, before this node gives up: each is a guess at six letters.
const maxMisproved = 5

var (
	errOwnSeed     = errors.New("the first join address has become this server's own")
	errUnsignedKey = errors.New("the key that was received does not match the server that sent it")
	errMisproved   = errors.New("servers that were not told the code have answered five times: either it is mistyped on a server of the cluster, or somebody else answers at the join address; see to it and start this server again")
)

// askAdmission asks the join addresses for admission until a server of the cluster gives the key, which is stored at once: it is known to be
// right, and asking again would take a person. The keeper is told that the node is up meanwhile, or a service manager would start it anew.
func (j *Joiner) askAdmission(ctx context.Context) (*peerport.Key, error) {
	if !slices.ContainsFunc(j.Join, func(addr string) bool { return !own(addr, j.opts.Settings) }) {
		return nil, fmt.Errorf("no cluster key, and no -join address of another server to ask for it; give one, or copy %s from a server of the cluster to %s, or set MESHNODE_KEY or -key-file",
			KeyFile, j.dir.Path(KeyFile))
	}
	token, err := givenToken(j.opts.Settings)
	if err != nil {
		return nil, err
	}
	if token == nil {
		j.log.Info("no cluster key here; asking a server of the cluster for it, unless it is given with MESHNODE_KEY or -key-file, or a token with MESHNODE_TOKEN or -token-file")
	}
	if err := j.opts.OnWait(); err != nil {
		return nil, fmt.Errorf("tell the keeper that the node waits: %w", err)
	}
	a := &applicant{j: j, token: token}
	for ctx.Err() == nil {
		if j.contacts.mayBootstrap && token == nil && founds(j.opts.Settings) {
			return nil, errOwnSeed
		}
		for _, addr := range j.Join {
			if own(addr, j.opts.Settings) {
				continue
			}
			if key, err := a.ask(ctx, addr); key != nil || err != nil {
				return key, err
			}
		}
		t := time.NewTimer(askEvery)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
		}
	}
	return nil, ctx.Err()
}

// givenToken is the join token that the operator named, nil if none.
func givenToken(s config.Settings) (*admit.Token, error) {
	text, where := s.Token, "MESHNODE_TOKEN"
	if s.TokenFile != "" {
		raw, err := os.ReadFile(s.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("-token-file %s: %w", s.TokenFile, bare(err))
		}
		text, where = string(raw), s.TokenFile
	}
	if text == "" {
		return nil, nil
	}
	t, err := admit.ParseToken(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", where, err)
	}
	return &t, nil
}

// applicant asks for admission at one address after the other.
type applicant struct {
	j         *Joiner
	token     *admit.Token // nil = it shows a code
	waiting   reminder
	misproved int
}

// ask returns the key, or the error that no further try can mend, or neither.
func (a *applicant) ask(ctx context.Context, addr string) (*peerport.Key, error) {
	key, err := a.try(ctx, addr)
	var refusal *admit.Refusal
	switch {
	case err == nil:
		return key, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, admit.ErrWrongProof):
		if a.misproved++; a.misproved >= maxMisproved {
			return nil, errMisproved
		}
		a.j.log.Warn("not admitted", "addr", addr, "reason", admit.ErrWrongProof)
	case errors.Is(err, peerport.ErrOtherAuthority):
		return nil, fmt.Errorf("the join token is from another cluster than the server at %s", addr)
	case errors.As(err, &refusal) && refusal.Final():
		return nil, fmt.Errorf("cannot be admitted by %s: %w", addr, refusal)
	case errors.Is(err, peerport.ErrPeerInsecure), errors.Is(err, errUnsignedKey):
		return nil, fmt.Errorf("cannot be admitted by %s: %w", addr, Explain(err))
	case a.waiting.due(addr, Explain(err).Error()):
		a.j.log.Warn("waiting for a join address, to ask there for admission", "addr", addr, "reason", Explain(err))
	}
	return nil, nil
}

// try asks one server, and waits there.
func (a *applicant) try(ctx context.Context, addr string) (*peerport.Key, error) {
	dial, cancel := context.WithTimeout(ctx, helloLimit)
	defer cancel()
	var cluster []byte
	if a.token != nil {
		cluster = a.token.Cluster()
	}
	s, err := peerport.DialAdmit(dial, addr, cluster)
	if err != nil {
		return nil, err
	}
	var key peerport.Key
	take := func(text string) (err error) {
		if key, err = peerport.ParseKey(text); err != nil || !s.SignedBy(key) {
			return errUnsignedKey
		}
		return a.j.dir.writeKey(key)
	}
	who := admit.Newcomer{Name: a.j.Cluster.Node, ID: a.j.ID, Release: a.j.opts.Version}
	if a.token != nil {
		err = admit.Redeem(ctx, s, *a.token, who, take)
	} else {
		err = admit.Ask(ctx, s, who, func(code admit.Code) {
			fmt.Fprintf(a.j.opts.Out, "waiting to be admitted; on a server of the cluster run: meshnode admit %s\n", code)
		}, take)
	}
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(a.j.opts.Out, "admitted; the cluster key is kept in", a.j.dir.Path(KeyFile))
	return &key, nil
}
