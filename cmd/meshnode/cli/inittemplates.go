package cli

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// fileTemplate holds the format strings that "meshnode init" uses to write an app file in JavaScript or YAML.
type fileTemplate struct {
	fileFormat, migrationExample, extraAppFormat string
	keyFormat, commentPrefix                     string
	quote                                        func(string) string
}

func (f fileTemplate) commandKeys(script string, args []string) []string {
	keys, quoted := []string{"script: " + f.quote(script)}, make([]string, len(args))
	for i, arg := range args {
		quoted[i] = f.quote(arg)
	}
	if len(args) > 0 {
		keys = append(keys, "args: ["+strings.Join(quoted, ", ")+"]")
	}
	return keys
}

// listKeys returns the main app's "key: value" lines. A line may end in a tab and a comment.
func (f fileTemplate) listKeys(r kinds.Recipe, clues []spec.Clue) (keys []string) {
	switch {
	case r.Root != "":
		keys = []string{"root: " + f.quote(r.Root), "spa: " + strconv.FormatBool(r.SPA) + "\tpaths without a file get index.html"}
		if r.Base != "" {
			keys = append(keys, "protocol: "+f.quote(spec.ProtocolHTTP),
				"locations: { "+f.quote(r.Base)+": { strip_path: true } }\tthe base path of the build",
				"redirects: [{ from: '/', to: "+f.quote(r.Base+"/")+", code: 302 }]")
		}
		return keys
	case r.Script == "":
		keys = []string{f.commentPrefix + " script: ''\tfill in what to run"}
	default:
		keys = f.commandKeys(r.Script, r.Args)
	}
	if r.Build != "" {
		keys = append(keys, "build: "+f.quote(r.Build))
	}
	if r.PortPerWorker {
		keys = append(keys, "mode: "+f.quote(string(spec.ModePort)))
	}
	if r.NeedsPort {
		keys = append(keys, "port: "+project.DefaultPort+"\tthe program must listen on the port in PORT; with hosts, remove this")
	}
	var site spec.App // deploy warns if the app gets no host after all
	site.Web.Protocol = spec.ProtocolHTTP
	spread, deciding := evidence.Judge(evidence.DropHandled(clues, site, nil))
	reason, remedy := evidence.Explain(deciding, clues)
	if spread != spec.EveryCore { // without the key, deploy chooses, and tells when the state has moved out
		return append(keys, f.commentPrefix+" meshnode chooses its workers, because "+reason,
			f.commentPrefix+" instances: "+f.quote("max")+"	for every core; first "+remedy)
	}
	return append(keys, "instances: "+f.quote("max")+"\tworkers on each server: a number, or max for one per CPU core")
}

// formatVariables returns the entries of env that follow NODE_ENV.
func (f fileTemplate) formatVariables(r kinds.Recipe) (text string) {
	var example spec.App
	example.Web.Hosts = []string{"app.example.com"}
	env := maps.Collect(maps.All(r.AddVariables(example, spec.App{}).Env))
	if r.PM2 != nil {
		for _, variable := range r.PM2.Variables {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = value
		}
		delete(env, "NODE_ENV")
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		text += ", " + name + ": " + f.quote(env[name])
	}
	return text
}

func (f fileTemplate) formatKeys(keys []string) (text string) {
	for _, key := range keys {
		key, comment, hasComment := strings.Cut(key, "\t")
		if text += fmt.Sprintf(f.keyFormat, key); hasComment {
			text += " " + f.commentPrefix + " " + comment
		}
		text += "\n"
	}
	return text
}

var plainYAMLScalar = regexp.MustCompile(`^[A-Za-z.][\w./-]*[A-Za-z]$`)

func newJSTemplate() fileTemplate {
	return fileTemplate{keyFormat: "      %s,", commentPrefix: "//", extraAppFormat: "    { %s },\n",
		quote: func(s string) string { return "'" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(s) + "'" },
		migrationExample: `    // A migration runs once in each deploy, before the apps below it:
    // { name: 'migrate', script: 'migrate.js', total: 1, autorestart: false },
`, fileFormat: `// Deploy it: meshnode deploy. Only check it: meshnode validate. PM2's keys work too.
module.exports = {
  apps: [
%s    {
      name: '%s',
%s      env: { NODE_ENV: 'production'%s },
      // hosts: ['app.example.com'], // served on ports 80 and 443, with a certificate
      // secret_env: ['STRIPE_KEY'], // taken from your shell, and stored encrypted
      // shared_paths: ['uploads'], // outlast releases; each server has its own copy
      // health: { path: '/healthz' },
      // max_memory_restart: '500M',
    },
%s  ],
};
`}
}

func newYAMLTemplate() fileTemplate {
	return fileTemplate{keyFormat: "    %s", commentPrefix: "#", extraAppFormat: "  - { %s }\n",
		quote: func(s string) string {
			if plainYAMLScalar.MatchString(s) && !slices.Contains([]string{"true", "false", "null"}, s) {
				return s
			}
			return "'" + strings.ReplaceAll(s, "'", "''") + "'"
		},
		migrationExample: `  # A migration runs once in each deploy, before the apps below it:
  # - { name: migrate, script: migrate.js, total: 1, autorestart: false }
`, fileFormat: `# Deploy it: meshnode deploy. Only check it: meshnode validate.
apps:
%s  - name: '%s'
%s    env: { NODE_ENV: production%s }
    # hosts: [app.example.com] # served on ports 80 and 443, with a certificate
    # secret_env: [STRIPE_KEY] # taken from your shell, and stored encrypted
    # shared_paths: [uploads] # outlast releases; each server has its own copy
    # health: { path: /healthz }
    # max_memory_restart: 500M
%s`}
}
