package supervisor

import (
	"encoding/json"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/secrets"
	"meshnode/node/portable/text/shellline"
	"meshnode/store/spec"
)

const maxEnvFileBytes = 1 << 20

// readFile returns a file of the app, read with its user's rights, or "". A program that needs the file reports what is wrong with it.
func (p *workerProcess) readFile(name string) string {
	if !filepath.IsAbs(name) {
		name = filepath.Join(p.spec.Dir, name)
	}
	file, err := rights.NewTree(filepath.Dir(name), p.User).Open(filepath.Base(name))
	if err != nil {
		return ""
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxEnvFileBytes))
	if err != nil {
		return ""
	}
	return string(text)
}

var referenceRE = regexp.MustCompile(`\\\$|\$\{\w+\}|\$[A-Za-z_]\w*`)

func parseEnvFile(text string) *variables {
	v := &variables{values: make(map[string]string)}
	for _, variable := range secrets.ListEnvVariables([]byte(text)) {
		v.set(variable.Name, strings.ReplaceAll(variable.Value, "\x00", "")) // no process could start with it
	}
	return v
}

// addEnvFile adds those variables of the file in spec.EnvFileVariable that are not set yet. As in Nuxt, a value may refer to another.
func (p *workerProcess) addEnvFile(v *variables) {
	if v.values[spec.EnvFileVariable] == "" {
		return
	}
	file := parseEnvFile(p.readFile(v.values[spec.EnvFileVariable]))
	resolve := func(reference string) string {
		name := strings.Trim(reference, "${}")
		if value, isSet := v.values[name]; isSet {
			return value
		}
		if value, isSet := file.values[name]; isSet {
			return value
		}
		return strings.TrimPrefix(reference, `\`) // a password may contain a dollar sign
	}
	for _, name := range file.order {
		if _, isSet := v.values[name]; isSet || ownVariable(name+"=") {
			continue
		}
		value := referenceRE.ReplaceAllStringFunc(file.values[name], resolve)
		v.set(name, value[:min(len(value), maxEnvFileBytes)])
	}
}

// findFileOptions returns the NODE_OPTIONS of the files that the worker's command names with --env-file, also in a script of package.json
// or in a shell script. Node.js ignores them once the variable is set, as it is for the preload.
func (p *workerProcess) findFileOptions() (options string) {
	for _, name := range listEnvFiles(p.listLaunchedWords()) {
		if value, isSet := parseEnvFile(p.readFile(name)).values["NODE_OPTIONS"]; isSet {
			options = value // the last file wins
		}
	}
	return options
}

// listLaunchedWords returns the words of the commands that the worker's command leads to.
func (p *workerProcess) listLaunchedWords() (words []string) {
	command := p.spec.Command
	if len(command) == 0 || inherits(command) {
		return command
	}
	var manifest struct {
		Scripts map[string]string `json:"scripts"`
	}
	_ = json.Unmarshal([]byte(p.readFile("package.json")), &manifest) // without scripts, the command's own words count
	if at := slices.IndexFunc(command, isLauncher); at > 0 {          // as in: node /usr/bin/npm start
		command = command[at:]
	}
	for _, launched := range shellline.Expand(strings.Join(command, " "), manifest.Scripts) {
		for _, word := range launched.Words {
			words = append(words, word)
			if strings.HasSuffix(word, ".sh") {
				for _, inner := range shellline.Expand(p.readFile(word), manifest.Scripts) {
					words = append(words, inner.Words...)
				}
			}
		}
	}
	return words
}

func listEnvFiles(words []string) (files []string) {
	for i, word := range words {
		option, value, hasValue := strings.Cut(word, "=")
		switch {
		case option != "--env-file" && option != "--env-file-if-exists":
		case hasValue:
			files = append(files, value)
		case i+1 < len(words):
			files = append(files, words[i+1])
		}
	}
	return files
}

// keepFileOptions adds the options of the worker's env files to the NODE_OPTIONS that meshnode has set.
func (p *workerProcess) keepFileOptions(v *variables) {
	options := p.findFileOptions()
	if options == "" {
		return
	}
	name := "NODE_OPTIONS"
	if filepath.Base(p.spec.Command[0]) == "npm" { // npm gives this to its scripts, and does not load the app's modules itself
		name = "npm_config_node_options"
	}
	v.set(name, options+" "+v.values["NODE_OPTIONS"])
}
