package shellline

import (
	"strings"
	"testing"
)

func TestExpandFollowsScripts(t *testing.T) {
	scripts := map[string]string{"start": "npm run serve", "preserve": "node check.js", "serve": "node a.js", "build": "tsc",
		"loop": "npm run loop"}
	for line, want := range map[string]string{
		`a "b c" --d='e f' g\ h >/dev/null 2>&1 || (i; j) # k`: "a,b c,--d=e f,g h / ||i / ;j",
		"npm start":                         "node,check.js / node,a.js",
		"node --run serve -- -p 1":          "node,a.js,-p,1",
		"node --run=serve":                  "node,a.js",
		"npm run build && A=1 yarn serve x": "npm,run,build / &&A=1 / node,check.js / node,a.js,x",
		"npm run loop":                      "npm,run,loop",
		"yarn pm2 start":                    "yarn,pm2,start",
	} {
		var got []string
		for _, command := range Expand(line, scripts) {
			got = append(got, command.Operator+strings.Join(command.Words, ","))
		}
		if text := strings.Join(got, " / "); text != want {
			t.Errorf("%s: got %s, want %s", line, text, want)
		}
	}
}
