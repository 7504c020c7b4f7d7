package cli

import (
	"maps"
	"strings"
	"testing"
)

func TestSecretsComeFromAFile(t *testing.T) {
	want := map[string]string{"KEY": "a\nb", "RAW": `$HOME\n${X} #`, "LATER": "flag"}
	for name, text := range map[string]string{
		"env":  "# pulled\r\nKEY=\"a\\nb\"\r\nexport RAW='$HOME\\n${X} #'\r\nHIDDEN=\"\"\r\nLATER=file\r\nGONE=1\r\n",
		"json": "\ufeff" + ` {"KEY": "a\nb", "RAW": "$HOME\\n${X} #", "HIDDEN": "", "LATER": "file", "GONE": "1"}`,
	} {
		t.Run(name, func(t *testing.T) {
			f := example()
			term := online(t, f)
			term.touch(t, "server.js", "bin/node*")
			withFile(t, term, "vars", text)
			code := term.run(t, "start -detach -n new -secret-env @vars -secret-env LATER=flag -secret-env GONE- server.js")
			if code != exitDone || !strings.Contains(term.errs.String(), "warning: HIDDEN is empty in vars") {
				t.Fatalf("exit code %d, %s", code, term.errs)
			}
			got := f.started[len(f.started)-1].App.Process.SecretEnv
			if !maps.Equal(got, want) {
				t.Errorf("the secrets are %q, want %q", got, want)
			}
		})
	}
}

func TestBadFileOfSecretsStartsNothing(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "has no variables",
		"s3cret":                             "has no variables",
		`{"A": s3cret}`:                      "not a JSON object of texts",
		`{"A": ["s3cret"]}`:                  "not a JSON object of texts",
		"A=" + strings.Repeat("s3cret", 5e4): "larger than 256 KiB",
	} {
		f := example()
		term := online(t, f)
		term.touch(t, "server.js", "bin/node*")
		withFile(t, term, "vars", text)
		code := term.run(t, "start -detach -n new -secret-env @vars server.js")
		said := term.errs.String()
		if code != exitFailed ||
			len(f.started) > 0 ||
			!strings.Contains(said, want) ||
			strings.Contains(said, "s3cret") {
			t.Errorf("%.20q: exit code %d, %.300s", text, code, said)
		}
	}
}
