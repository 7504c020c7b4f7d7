package secrets

import (
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestSecretsInOutputAreHidden(t *testing.T) {
	got := Hide("exited: key sk_live_1 for postgres://app:p%40ss@db:5432/shop, mode 1 at http://db:80/a@b",
		[]string{"KEY=sk_live_1", "MODE=1", "PART=sk_live"})
	if want := "exited: key (secret) for postgres://app:(secret)@db:5432/shop, mode 1 at http://db:80/a@b"; got != want {
		t.Error(got)
	}
}

func TestPartsOfSecretsAreHidden(t *testing.T) {
	token := strings.Repeat("0123456789", 25)
	secrets := []string{"TOKEN=" + token, "KEY=first line\r\nsecond line\n", "URL=postgres://app:password@db/shop"}
	for text, want := range map[string]string{
		"(invalid token " + token[:180] + ")": "(invalid token (secret))",
		"postgres://app:former@db/shop":       "(secret)(secret)@db/shop",
		"bad key: second line":                "bad key: (secret)",
		"no postgres at postgres://app:passw": "no postgres at (secret)",
	} {
		if got := Hide(text, secrets); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCredentialsInsideASecretAreHidden(t *testing.T) {
	for value, part := range map[string]string{
		"postgres://shop:made-up@db.test/shop":              "made-up",
		"postgres://shop:made%2Fup@db.test/shop":            "made/up",
		"mongodb://shop:made%2Fup@a:1,db.test:2/shop":       "made%2Fup",
		"https://0123456789abcdef@db.test/1":                "0123456789abcdef",
		"libsql://db.test?tls=1&authToken=made-up":          "made-up",
		"Server=db.test;User Id=shop;Password=made-up;":     "made-up",
		`{"host":"db.test","client_secret":"made up, too"}`: "made up, too",
	} {
		got := Hide("shop at db.test: "+part, []string{"A=" + value})
		if got != "shop at db.test: "+spec.Masked {
			t.Errorf("%s: %s", value, got)
		}
	}
}
