package release

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
)

var (
	// How PostgreSQL, Prisma, SQLite, MySQL and Drizzle report a schema that is behind the code.
	missingTableRE = regexp.MustCompile(`(?i)\b(relation|table|column)\b.*\bdoes(n't| not) exist|` +
		`no such (table|column)|Unknown column|Failed query:`)
	migrationScriptRE = regexp.MustCompile(`^(db:)?migrat(e|ions?)(:(deploy|run|up|latest|prod))?$`)
)

// suggestMigration returns the flags by which a failed build gets the migration first, or "". Steps run after the build, because they
// may need its output. lacksTable is set if the build's output has said so; a first build may also fail without a word.
func (b *builder) suggestMigration(lacksTable bool) string {
	commands := b.listStepCommands()
	isFirst := !b.hasLastingApp()
	if len(commands) == 0 && lacksTable {
		commands = b.findMigrationScript()
	}
	if len(commands) == 0 ||
		(!lacksTable && !isFirst) ||
		len(b.plan.Builds) == 0 ||
		strings.HasPrefix(b.command, commands[0]) {
		return ""
	}
	if b.command != "" {
		commands = append(commands, b.command)
	} else {
		for _, dir := range b.plan.Builds {
			dir = filepath.Join(b.folder.Root, dir)
			commands = append(commands, b.runIn(dir, "npm run "+project.FindBuildScript(dir)))
		}
	}
	return fmt.Sprintf("If the build needs the migration first, repeat this deploy with: -build-on server -build %s; "+
		"to return to the usual build, give the next one: -build ''", api.ShellQuote(strings.Join(commands, " && ")))
}

func (b *builder) listStepCommands() (commands []string) {
	for _, app := range b.folder.Apps {
		if !app.LooksLikeStep() {
			continue
		}
		var words []string
		for _, word := range app.Command {
			if rel, err := filepath.Rel(app.Dir, word); err == nil && strings.HasPrefix(word, b.folder.Root+"/") {
				word = "./" + rel
			}
			words = append(words, api.ShellQuote(word))
		}
		commands = append(commands, b.runIn(app.Dir, strings.Join(words, " ")))
	}
	return commands
}

func (b *builder) findMigrationScript() []string {
	manifest, _ := project.ReadManifest(b.Dir) // without one, there is no script
	for _, name := range slices.Sorted(maps.Keys(manifest.Scripts)) {
		if migrationScriptRE.MatchString(name) && !strings.Contains(manifest.Scripts[name], "migrate dev") { // which may reset the database
			return []string{b.runIn(b.Dir, "npm run "+name)}
		}
	}
	return nil
}

// runIn returns a command for the folder in which a server runs the operator's build command.
func (b *builder) runIn(dir, command string) string {
	rel, err := filepath.Rel(filepath.Join(b.folder.Root, b.folder.Subdir), dir)
	if err != nil || rel == "." {
		return command
	}
	return "(cd " + api.ShellQuote(rel) + " && " + command + ")"
}
