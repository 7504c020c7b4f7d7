package admit

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestNewcomersWaitInOrderForTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, begun := newOffice(t), time.Now()
		_, end := o.ask(o.connect("one", "10.0.0.1"), "first")
		time.Sleep(time.Minute)
		code, _ := o.ask(o.connect("two", "::ffff:10.0.0.2"), "second")
		if w := o.Waiting(); len(w) != 2 || w[0].Name != "first" || w[1].Addr.String() != "10.0.0.2" {
			t.Errorf("got %+v, want first, then second from 10.0.0.2", w)
		}
		var refusal *Refusal
		if got := <-end; !errors.As(got.err, &refusal) || refusal.Code != RefusedExpired || time.Since(begun) != 10*time.Minute {
			t.Errorf("got %v after %v, want an expiry after 10m", got.err, time.Since(begun))
		}
		if _, err := o.Admit(t.Context(), code); err != nil {
			t.Errorf("after nine minutes: %v", err)
		}
		synctest.Wait()
		if got := o.Stats(); got != (Stats{Admitted: 1}) || len(o.byHost) != 0 {
			t.Errorf("got %+v and hosts %v, want all places back", got, o.byHost)
		}
	})
}

func TestSilentNewcomersAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, begun := newOffice(t), time.Now()
		var all []*pipe
		for range maxPerHost + 1 {
			all = append(all, o.connect("x", "10.0.0.1"))
			synctest.Wait()
		}
		for i, want := range []time.Duration{turnLimit, exchangeLimit} {
			if _, err := io.ReadAll(all[maxPerHost-i]); err != nil || time.Since(begun) != want {
				t.Errorf("got %v after %v, want the end after %v", err, time.Since(begun), want)
			}
		}
		synctest.Wait()
		if got := o.Stats(); got != (Stats{Refused: 1}) || len(o.turned) != 0 {
			t.Errorf("got %+v and %d being turned away, want all places back", got, len(o.turned))
		}
	})
}

func TestAdmissionCountsOnlyOnceTheKeyIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, newcomer, full := newOffice(t), Newcomer{Name: "a", ID: "a-1"}, errors.New("disk full")
		o.redeemed = func([]byte, Waiting) error { time.Sleep(redeemLimit - 1); return nil } // a slow cluster
		for _, storeErr := range []error{full, nil} {
			storeKey := func(string) error { return storeErr }
			if err := Redeem(t.Context(), o.connect("x", "10.0.0.1"), Token{}, newcomer, storeKey); !errors.Is(err, storeErr) {
				t.Errorf("Redeem: got %v, want %v", err, storeErr)
			}
			codes := make(chan Code)
			o.wait.Go(func() {
				_ = Ask(t.Context(), o.connect("x", "10.0.0.2"), newcomer, func(c Code) { codes <- c }, storeKey)
			})
			if _, err := o.Admit(t.Context(), <-codes); (err == nil) != (storeErr == nil) {
				t.Errorf("Admit: got %v when storing gives %v", err, storeErr)
			}
			synctest.Wait()
		}
		if got := o.Stats().Admitted; got != 2 {
			t.Errorf("got %d admitted, want 2", got)
		}
	})
}

func TestAnotherVersionIsRefusedForGood(t *testing.T) {
	o, newcomer := newOffice(t), Newcomer{Name: "a", ID: "a-1"}
	for kind, body := range map[byte][]byte{
		kindAsk: appendAsk(nil, make([]byte, hashSize), newcomer), kindToken: appendToken(nil, make([]byte, secretSize), newcomer),
	} {
		c := o.connect("x", "10.0.0.1")
		body[0]++
		if err := writeMessage(c, kind, body); err != nil {
			t.Fatal(err)
		}
		var refusal *Refusal
		if _, err := expect(c, kindKey, -1); !errors.As(err, &refusal) || !refusal.Final() {
			t.Errorf("kind %d: got %v, want a final refusal", kind, err)
		}
	}
}
