package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/config/appfile"
	"meshnode/store/spec"
)

func initVerb() verb {
	return verb{
		name: "init", aliases: []string{"ecosystem"}, brief: "write an app file to start from",
		more: []string{
			"It writes ecosystem.config.js (.cjs in an ES module), or meshnode.yaml with -yaml, and replaces",
			"or overrides no app file. The app's name and script come from package.json.",
		},
		examples: []string{"meshnode init", "meshnode init -yaml"},
		declare: func(set *flag.FlagSet) action {
			var asYAML bool
			set.BoolVar(&asYAML, "yaml", false, "write meshnode.yaml")
			return func(_ context.Context, c *console, in input) error {
				if !slices.Equal(in.args, []string{"simple"}) { // PM2's word for a shorter file
					if err := in.noArgs(); err != nil {
						return err
					}
				}
				name, text := makeAppFile(c.dir, asYAML)
				path := c.path(name)
				next := "meshnode deploy"
				switch other := c.usualFile(); {
				case other == "" || other == name:
				case rankAppFile(other) < rankAppFile(name):
					next += " " + name
				default:
					return fmt.Errorf("there is an app file %s already; a new %s would be deployed in its place", c.path(other), name)
				}
				f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
				if errors.Is(err, fs.ErrExist) {
					return fmt.Errorf("there is a file %s already; it stays as it is", path)
				}
				if err != nil {
					return fmt.Errorf("write the app file: %w", err)
				}
				_, err = f.WriteString(text)
				if err := errors.Join(err, f.Close()); err != nil {
					return fmt.Errorf("write the app file: %w", err)
				}
				return c.print("%s is written; check it, then: %s", path, next)
			}
		},
	}
}

// rankAppFile is a file's place among those that deploy looks for.
func rankAppFile(name string) int { return slices.Index(appfile.Names(), strings.ToLower(name)) }

// plainWord needs no quoting in either kind of file.
var plainWord = regexp.MustCompile(`^[A-Za-z.][\w./-]*$`)

var notInName = regexp.MustCompile(`[^\pL\pN._-]+`)

// makeAppFile takes the app's name and script from the folder. With one name for all, a second project would replace the first.
func makeAppFile(dir string, asYAML bool) (file, text string) {
	m, _ := project.ReadManifest(dir) // a folder without one has the defaults
	name := strings.Trim(notInName.ReplaceAllString(path.Base(cmp.Or(m.Name, dir)), "-"), "-.")
	if spec.ValidateName(name) != nil {
		name += "-app"
	}
	name = strings.TrimPrefix(name, "-")
	script, args := m.Start(dir, true)
	start := strings.Join(append([]string{script}, args...), " ")
	// As one line, a script with arguments would be taken for a shell command.
	if len(args) > 0 && strings.HasPrefix(m.Scripts["start"], "node "+script) {
		start = "npm start"
	}
	if !plainWord.MatchString(strings.ReplaceAll(start, " ", "")) {
		start = "server.js"
	}
	file, text = "ecosystem.config.js", exampleScript
	if asYAML {
		file, text = "meshnode.yaml", exampleYAML
	} else if m.Type == "module" {
		file = "ecosystem.config.cjs"
	}
	return file, fmt.Sprintf(text, name, start)
}

const exampleScript = `// Deploy it: meshnode deploy. Only check it: meshnode validate. PM2's keys work too.
module.exports = {
  apps: [
    // A migration runs once in each deploy, before the apps below it:
    // { name: 'migrate', script: 'migrate.js', total: 1, autorestart: false, secret_env: ['DATABASE_URL'] },
    {
      name: '%s',
      script: '%s',
      instances: 'max', // workers on each server: a number, or max for one per core
      env: { NODE_ENV: 'production' },
      // hosts: ['app.example.com'], // served on ports 80 and 443, with a certificate
      // own_port: false, // with hosts: closes the port that the script listens on
      // secret_env: ['DATABASE_URL'], // taken from your shell, and stored encrypted
      // shared_paths: ['uploads'], // outlast releases; each server has its own copy
      // build: 'npm run build', // runs before the upload
      // health: { path: '/healthz' },
      // max_memory_restart: '500M',
    },
  ],
};
`

const exampleYAML = `# Deploy it: meshnode deploy. Only check it: meshnode validate.
apps:
  # A migration runs once in each deploy, before the apps below it:
  # - { name: migrate, script: migrate.js, total: 1, autorestart: false, secret_env: [DATABASE_URL] }
  - name: '%s'
    script: %s
    instances: max # workers on each server: a number, or max for one per core
    env: { NODE_ENV: production }
    # hosts: [app.example.com] # served on ports 80 and 443, with a certificate
    # own_port: false # with hosts: closes the port that the script listens on
    # secret_env: [DATABASE_URL] # taken from your shell, and stored encrypted
    # shared_paths: [uploads] # outlast releases; each server has its own copy
    # build: npm run build # runs before the upload
    # health: { path: /healthz }
    # max_memory_restart: 500M
`
