package deploys

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
)

func TestSecretsOutlastAShellWithoutThem(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	p := project.New(t, l, l.Cluster()[0])
	p.Write(".env", "KEY=the developer's")
	p.Write(".gitignore", ".env")
	fixture.RunShell(t, p.Dir, "git init -q . && rm meshnode.yaml")
	for _, c := range []struct {
		secrets, shell    string
		code              int
		wantOut, wantBody string
	}{
		{"['GREETING']", "", 2, "has no secret variable GREETING", ""},
		{"['GREETING']", "GREETING=a", 0, "", "1a"},
		{"['GREETING']", "", 0, "", "1a"},
		{"{ GREETING: process.env.GREETING }", "", 0, "", "1a"},
		{"{ GREETING: process.env.GREETING }", "GREETING=", 0, "keeps its stored value", "1a"},
		{"{ GREETING: `Bearer ${process.env.TOKEN}` }", "", 0, "", "1a"},
		{"{ GREETING: '<${PART}>$${x}' }", "", 0, "PART is not set", "1a"},
		{"{ GREETING: '<${PART}>$${x}' }", "PART=b", 2, "GREETING differs", "1a"},
		{"{ GREETING: '<${PART}>$${x}' }", "PART=b CI=true", 0, "", "1<b>${x}"},
		{"{ GREETING: process.env.GREETING }", "GREETING=${GREETING} CI=true", 2, "is the text ${GREETING}", "1<b>${x}"},
		{"{ GREETING: '${PART:-weak}' }", "", 1, "without a default", "1<b>${x}"},
		{"[]", "", 0, "shop loses the secret GREETING", "1"},
		{"['GREETING']", "GREETING=c", 0, "", "1c"},
	} {
		p.Write("ecosystem.config.js", "module.exports = { apps: [{ name: 'shop', script: 'server.js', exec_mode: 'cluster', "+
			"rollout: { watch: 0 }, secret_env: "+c.secrets+" }] }")
		deploy := exec.CommandContext(t.Context(), lab.PortableClient(t), "deploy", "-settle", "0", "-data-dir", p.N.Dir, p.Dir)
		deploy.Env = append(os.Environ(), strings.Fields(c.shell)...)
		if out, _ := deploy.CombinedOutput(); deploy.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.wantOut) {
			t.Fatalf("%+v: exit %d\n%s", c, deploy.ProcessState.ExitCode(), out)
		}
		p.ExpectAnswer(3000, "/", c.wantBody)
	}
	p.N.Must("change", "shop", "-secret-env", "GREETING-")
	p.ExpectAnswer(3000, "/", "1")
}
