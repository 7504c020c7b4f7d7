package spec

import (
	"encoding/json"
	"strings"
	"testing"
)

// releasedEntries has every kind of entry that 0.1.0 stores, in an order that it produces and this version does not.
const releasedEntries = `["user=www","pm2.env.A=0a1b2c3d","chosen=one-worker","clue=rooms:ws","seen=files:a:b","former=7@web-1",` +
	`"observing=true","stage=pr-1","override=hosts","override=env.A","shared=uploads","build=make a=b","replaced-by=next",` +
	`"original=shop","shared-env=SMTP","file=meshnode.yaml","removed=true","defaults=pinned total","schedules=on","untried=8","run=9",` +
	`"preview=preview.0123456789ab","deployed=true","protect-new=true","protect-user=true","protect-port=true",` +
	`"protect-hosts=a.org b.org","protect-root-reason=it runs sudo","protect-client=192.0.2.1"]`

func decodeApp(t *testing.T, typed string) (app App) {
	t.Helper()
	err := json.Unmarshal([]byte(`{"name":"shop","process":{"typed":`+typed+`}}`), &app)
	if err != nil {
		t.Fatal(err)
	}
	return app
}

func encodeEntries(t *testing.T, app App) string {
	t.Helper()
	text, err := json.Marshal(app)
	if err != nil {
		t.Fatal(err)
	}

	var stored struct {
		Process struct{ Typed json.RawMessage }
	}
	err = json.Unmarshal(text, &stored)
	if err != nil {
		t.Fatal(err)
	}
	return string(stored.Process.Typed)
}

func TestReleasedEntriesBecomeFields(t *testing.T) {
	equal(t, "fields", decodeApp(t, releasedEntries).Saved, Saved{
		Flags: map[string]string{"user": "www"}, SharedByFlag: []string{"uploads"}, BuildByFlag: "make a=b",
		Overrides: []string{"hosts", "env.A"}, Defaults: []string{"pinned", "total"}, PM2Digests: map[string]string{"env.A": "0a1b2c3d"},
		ListedIn: "meshnode.yaml", IsRemoved: true, ReplacedBy: "next",
		Stage: "pr-1", Original: "shop", SharedEnv: []string{"SMTP"}, HasSchedules: true, PreviewID: "preview.0123456789ab",
		Scaling: Scaling{Chosen: OneWorker, Former: "7@web-1", Observing: true,
			Clues: []Clue{{Kind: "rooms", Source: "ws"}, {Kind: "files", Source: "a:b", IsSeen: true}}},
		Protection: Protection{IsNew: true, HasOwnUser: true, IsClosed: true, NewHosts: []string{"a.org", "b.org"}},
		Marks:      Marks{IsDeploy: true, Untried: 8, Run: 9},
	})
	equal(t, "an empty record of defaults", decodeApp(t, `["defaults="]`).Defaults, []string{})
}

// The state machine compares apps by their JSON, and limits its length. So both versions must see the same bytes.
func TestEntriesKeepTheirBytesUntilTheyChange(t *testing.T) {
	for _, typed := range []string{releasedEntries, `["stage=a","stage=a"]`, `["unknown"]`, `["build=","defaults="]`} {
		app := decodeApp(t, typed).Clone()
		app.Workers = 2
		equal(t, "unchanged", encodeEntries(t, app), typed)

		app.ReplacedBy = "other"
		changed := decodeApp(t, encodeEntries(t, app))
		equal(t, "changed", changed.ReplacedBy, "other")
		equal(t, "the rest", changed.hasSameSettings(app.Saved), true)
	}
}

func TestAmbiguousListOfAClientIsNotStored(t *testing.T) {
	sent := decodeApp(t, `["preview=","preview=preview.0123456789ab"]`)
	equal(t, "a new app", encodeEntries(t, sent.WithEncodingOf(App{})), `["preview=preview.0123456789ab"]`)

	const restored = `["deployed=true","stage=qa"]`
	equal(t, "a snapshot's app", encodeEntries(t, decodeApp(t, restored).WithEncodingOf(App{})), restored)

	stored := decodeApp(t, releasedEntries)
	equal(t, "an unchanged app", encodeEntries(t, stored.WithSaved(stored.Saved).WithEncodingOf(stored)), releasedEntries)
}

func TestUnknownFieldOfAnAppIsRefusedOnRequest(t *testing.T) {
	decoder := json.NewDecoder(strings.NewReader(`{"name":"shop","process":{"later":true}}`))
	decoder.DisallowUnknownFields()

	err := decoder.Decode(new(App))
	if err == nil || !strings.Contains(err.Error(), "later") {
		t.Errorf("got %v", err)
	}
}
