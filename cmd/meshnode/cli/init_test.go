package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestInitDoesNotOverrideAnAppFile(t *testing.T) {
	term := offline(t)
	withFile(t, term, "Meshnode.yaml", "apps: [{ name: shop, script: server.js, hosts: [shop.test] }]")
	term.expect(t, "init", exitFailed, "", "meshnode: the app file "+filepath.Join(term.dir, "Meshnode.yaml")+
		" already exists, and a new ecosystem.config.js would override it\n")
}

func TestInitKeepsTheArgumentsOfTheStartScript(t *testing.T) {
	for start, want := range map[string]string{
		"node server.js": "server.js", "node server.js --prod": "server.js\n    args: ['--prod']",
		"tsx a.ts": "tsx\n    args: [a.ts]", "node a.js && node b.js": "npm\n    args: [start]",
	} {
		term := offline(t)
		withFile(t, term, "package.json", `{"scripts": {"start": "`+start+`"}}`)
		if _, text, _ := makeAppFile(term.dir, true); !strings.Contains(text, "\n    script: "+want+"\n") {
			t.Errorf("%s: want the script %s in:\n%s", start, want, text)
		}
	}
}
