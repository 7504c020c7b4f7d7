package cli

import (
	"context"
	"flag"
	"regexp"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

func completionVerb() verb {
	return verb{
		name: "completion", args: "bash|zsh|fish", brief: "print a script that completes commands, flags and app names in your shell",
		more: []string{
			"The Debian and Fedora packages install it. Otherwise, add the line for your shell to ~/.bashrc,",
			"or to ~/.zshrc after compinit:",
			`  eval "$(meshnode completion bash)"`,
			`  eval "$(meshnode completion zsh)"`,
			"For fish, run:",
			"  meshnode completion fish > ~/.config/fish/completions/meshnode.fish",
		},
		examples: []string{"meshnode completion bash"},
		declare: func(*flag.FlagSet) action {
			return func(ctx context.Context, c *console, in input) error {
				if len(in.args) == 1 && in.args[0] == "words" && in.after != nil { // the scripts call "completion words -- <typed words>"
					return c.printText(c.listCompletions(ctx, in.after))
				}
				if len(in.args) == 0 {
					return usagef("for which shell? there are bash, zsh and fish")
				}
				if err := (input{args: in.args[1:], after: in.after}).noArgs(); err != nil {
					return err
				}
				script, ok := completionScripts()[in.args[0]]
				if !ok {
					return usagef("there is no completion for %q; there are bash, zsh and fish", in.args[0])
				}
				return c.printText(script)
			}
		},
	}
}

// completionScripts returns the script for each shell. The scripts ask meshnode for candidates, so they never go out of date.
func completionScripts() map[string]string {
	return map[string]string{
		"bash": `_meshnode() {
  local word=${COMP_WORDS[COMP_CWORD]} quote= found
  case $word in [\'\"]*) quote=${word:0:1} word=${word:1} ;; *) word=${word//\\/} ;; esac
  COMPREPLY=()
  while IFS=$'\t' read -r found _; do
    if [[ $found != "$word"* ]]; then continue; fi
    if [[ -z $quote ]]; then printf -v found %q "$found"; elif [[ $found = *[^A-Za-z0-9._/:@%+,=\ -]* ]]; then continue; fi
    COMPREPLY+=("$found")
  done < <("$1" completion words -- "${COMP_WORDS[@]:1:COMP_CWORD-1}" "$word" 2>/dev/null)
}
complete -o bashdefault -o default -F _meshnode meshnode
`,
		"zsh": `#compdef meshnode
_meshnode() {
  local -a found
  found=("${(@f)$("$words[1]" completion words -- "${(@Q)words[2,CURRENT]}" 2>/dev/null)}")
  found=("${(@)found//\\/\\\\}")
  found=("${(@)found//:/\\:}")
  found=("${(@)found/$'\t'/:}")
  [[ -n $found ]] && _describe meshnode found || _files
}
if [[ $funcstack[1] = _meshnode ]]; then _meshnode; else compdef _meshnode meshnode; fi
`,
		"fish": `function __meshnode
    set -l typed (commandline -opc)
    set -l command $typed[1]
    set -e typed[1]
    $command completion words -- $typed (commandline -ct) 2>/dev/null
end
complete -c meshnode -a '(__meshnode)'
`,
	}
}

const completionTimeout = time.Second

type completion struct{ word, description string }

// listCompletions returns the candidates for the last typed word, one per line, as "word<TAB>description".
func (c *console) listCompletions(ctx context.Context, typed []string) string {
	if len(typed) == 0 {
		typed = []string{""}
	}
	last := typed[len(typed)-1]
	var found []completion
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	v, isCommand := findVerb(typed[0])
	if isCommand && len(typed) > 1 {
		v.declare(fs)
	} else {
		config.NewFlags(fs)
	}
	switch {
	case strings.HasPrefix(last, "-"):
		for _, row := range flagRows(fs, flagNames(fs)) {
			found = append(found, completion{row.name, row.usage})
		}
	case len(typed) == 1 || (v.name == "help" && len(typed) == 2):
		for _, v := range verbs() {
			found = append(found, completion{v.name, v.brief})
		}
	case isCommand:
		found = c.completeArgs(ctx, v)
	}
	var b strings.Builder
	for _, f := range found {
		if strings.HasPrefix(f.word, last) {
			b.WriteString(strings.TrimSuffix(f.word+"\t"+f.description, "\t") + "\n")
		}
	}
	return b.String()
}

var (
	placeholderPattern = regexp.MustCompile(`<[^>]*>|\[[^\]]*\]|-\S+`)
	keywordPattern     = regexp.MustCompile(`[a-z]{2,}`)
)

// completeArgs returns the keywords in a command's usage line, plus app names if it takes an app. The shell completes file names.
func (c *console) completeArgs(ctx context.Context, v verb) (out []completion) {
	for _, word := range keywordPattern.FindAllString(placeholderPattern.ReplaceAllString(v.args, ""), -1) {
		out = append(out, completion{word: word})
	}
	if !strings.Contains(v.args, "app") || strings.Contains(v.args, "script") {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	var apps []api.AppStatus
	err := (&target{}).with(c, func(client *api.Client) error {
		status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
		apps = status.Apps
		return err
	})
	if err != nil {
		return out // completion cannot show errors
	}
	for _, a := range apps {
		out = append(out, completion{word: a.App})
	}
	return out
}
