package secretfile

import (
	"strings"
	"testing"

	"meshnode/node/portable/appfile"
)

func TestFilesThatHoldAnEvaluatedSecret(t *testing.T) {
	read := readFrom(map[string]string{
		"/app.js": "const a = 'inline'", "/lib.js": "const a = ['inline', 'both', 'code'], word = 1", "/package.json": `{"name":"inline"}`,
		"/.env": "A=both\nB=abc\nC=longer\nD=\"ann:pass\"\n",
	})
	for _, tt := range []struct{ value, environ, want string }{
		{"inline", "", "/app.js"}, {"inline", "A=inline", ""}, {"both", "", "/.env /lib.js"}, {"both", "A=both", "/.env"},
		{"code", "A=barcode", "/lib.js"}, {"pass", "", "/.env"}, {"abc", "", ""}, {"long", "", ""}, {"word", "", ""},
	} {
		exports, err := appfile.DecodeJSON([]byte(`{"apps":[{"script":"a.js","secret_env":{"A":"` + tt.value + `"}}]}`))
		if err != nil {
			t.Fatal(err)
		}
		trace := appfile.Trace{Exports: []any{exports}, Files: []string{"/lib.js", "/package.json", "/.env", "/missing"}}
		if got := EvaluatedSecretFiles("/app.js", trace, []string{tt.environ}, read); strings.Join(got, " ") != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
