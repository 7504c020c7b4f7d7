package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/kinds"
	"meshnode/cmd/meshnode/project"
	"meshnode/store/spec"
)

// fileForm is how an app file is written in one language.
type fileForm struct {
	text, migration, otherApp string
	key, comment              string
	quote                     func(string) string
}

func (f fileForm) command(script string, args []string) []string {
	keys, words := []string{"script: " + f.quote(script)}, make([]string, len(args))
	for i, arg := range args {
		words[i] = f.quote(arg)
	}
	if len(args) > 0 {
		keys = append(keys, "args: ["+strings.Join(words, ", ")+"]")
	}
	return keys
}

// listKeys returns the keys of the main app. Each may have a remark behind a tab.
func (f fileForm) listKeys(r kinds.Recipe) (keys []string) {
	switch {
	case r.Root != "":
		return []string{"root: " + f.quote(r.Root), "spa: " + strconv.FormatBool(r.SPA) + "\tpaths without a file get index.html"}
	case r.Script == "":
		keys = []string{f.comment + " script: ''\tfill in what to run"}
	default:
		keys = f.command(r.Script, r.Args)
	}
	if r.Build != "" {
		keys = append(keys, "build: "+f.quote(r.Build))
	}
	if r.HasOwnPorts {
		keys = append(keys, "mode: "+f.quote(string(spec.ModePort)))
	}
	if r.NeedsPort {
		keys = append(keys, "port: "+project.DefaultPort+"\tthe program must listen on the port in PORT; with hosts, remove this")
	}
	return append(keys, "instances: "+f.quote("max")+"\tworkers on each server: a number, or max for one per core")
}

func (f fileForm) writeKeys(keys []string) (text string) {
	for _, key := range keys {
		key, remark, has := strings.Cut(key, "\t")
		if text += fmt.Sprintf(f.key, key); has {
			text += " " + f.comment + " " + remark
		}
		text += "\n"
	}
	return text
}

var plainWord = regexp.MustCompile(`^[A-Za-z.][\w./-]*[A-Za-z]$`)

func newScriptForm() fileForm {
	return fileForm{key: "      %s,", comment: "//", otherApp: "    { %s },\n",
		quote: func(s string) string { return "'" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(s) + "'" },
		migration: `    // A migration runs once in each deploy, before the apps below it:
    // { name: 'migrate', script: 'migrate.js', total: 1, autorestart: false, secret_env: ['DATABASE_URL'] },
`, text: `// Deploy it: meshnode deploy. Only check it: meshnode validate. PM2's keys work too.
module.exports = {
  apps: [
%s    {
      name: '%s',
%s      env: { NODE_ENV: 'production' },
      // hosts: ['app.example.com'], // served on ports 80 and 443, with a certificate
      // own_port: false, // with hosts: closes the port that the script listens on
      // secret_env: ['DATABASE_URL'], // taken from your shell, and stored encrypted
      // shared_paths: ['uploads'], // outlast releases; each server has its own copy
      // health: { path: '/healthz' },
      // max_memory_restart: '500M',
    },
%s  ],
};
`}
}

func newYAMLForm() fileForm {
	return fileForm{key: "    %s", comment: "#", otherApp: "  - { %s }\n",
		quote: func(s string) string {
			if plainWord.MatchString(s) && !slices.Contains([]string{"true", "false", "null"}, s) {
				return s
			}
			return "'" + strings.ReplaceAll(s, "'", "''") + "'"
		},
		migration: `  # A migration runs once in each deploy, before the apps below it:
  # - { name: migrate, script: migrate.js, total: 1, autorestart: false, secret_env: [DATABASE_URL] }
`, text: `# Deploy it: meshnode deploy. Only check it: meshnode validate.
apps:
%s  - name: '%s'
%s    env: { NODE_ENV: production }
    # hosts: [app.example.com] # served on ports 80 and 443, with a certificate
    # own_port: false # with hosts: closes the port that the script listens on
    # secret_env: [DATABASE_URL] # taken from your shell, and stored encrypted
    # shared_paths: [uploads] # outlast releases; each server has its own copy
    # health: { path: /healthz }
    # max_memory_restart: 500M
%s`}
}
