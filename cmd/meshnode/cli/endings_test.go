package cli

import "testing"

func TestAppFileIsFoundInAnyCase(t *testing.T) {
	for _, name := range []string{"meshnode.YAML", "Ecosystem.Yml", "ECOSYSTEM.JSON"} {
		term := offline(t)
		withFile(t, term, name, `{ "script": "server.js" }`)
		for _, line := range []string{"validate", "validate " + name} {
			term.expect(t, line, exitDone, name+" is valid: 1 app: server\n", "")
		}
	}
}
