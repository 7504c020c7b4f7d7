package cli

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// names spells out which apps the arguments mean: each is the name of an app, its ID, a namespace, all, or a regular expression between slashes.
// A word that is none of these stays as it is: the node says what it is near to.
func names(ctx context.Context, client *api.Client, args []string) ([]string, error) {
	if len(args) == 0 {
		return nil, usagef("which app? give its name, or all")
	}
	if len(args) == 1 { // a plain name needs no list of all apps
		if found, err := askByName(ctx, client, args[0]); found != "" || err != nil {
			return []string{found}, err
		}
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	var out []string
	for _, arg := range args {
		found, err := matching(status.Apps, arg)
		if err != nil {
			return nil, err
		}
		// A script that deletes an app twice must not reach the rest of a project of that name.
		if apps := appsOfProject(status, arg); len(args) == 1 && len(apps) > 0 && found[0] == arg &&
			!slices.Contains(appNames(status), arg) {
			return nil, api.Errorf(api.CodeNotFound, "for all of them: "+api.ShellQuote(arg+"/*"),
				"there is no app %q; that project has %s", arg,
				strings.Join(apps, ", "))
		}
		for _, name := range found {
			if !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	return out, nil
}

// matching returns the apps that one word means.
func matching(apps []api.AppStatus, word string) ([]string, error) {
	pick := func(wanted func(a api.AppStatus) bool) []string {
		var out []string
		for _, a := range apps {
			if wanted(a) {
				out = append(out, a.App)
			}
		}
		return out
	}
	if found, err := findByName(apps, word); found != "" || err != nil {
		return []string{found}, err
	}
	if id, err := strconv.ParseUint(word, 10, 64); err == nil && id > 0 {
		if found := pick(func(a api.AppStatus) bool { return a.ID == id }); found != nil {
			return found, nil
		}
	}
	if word == allApps {
		return pick(func(api.AppStatus) bool { return true }), nil
	}
	if len(word) > 2 && word[0] == '/' && word[len(word)-1] == '/' {
		pattern, err := regexp.Compile(word[1 : len(word)-1])
		if err != nil {
			return nil, usagef("%s is not a valid regular expression: %v", word, err)
		}
		found := pick(func(a api.AppStatus) bool { return pattern.MatchString(a.App) })
		if found == nil {
			return nil, usagef("no app matches %s", word)
		}
		return found, nil
	}
	if found := pick(func(a api.AppStatus) bool { return a.Project != "" && a.Project+"/*" == word }); found != nil {
		return found, nil
	}
	if found := pick(func(a api.AppStatus) bool { return a.Namespace == word }); found != nil {
		return found, nil
	}
	return []string{word}, nil
}

// ambiguousError says that several projects have an app of a name.
type ambiguousError struct {
	word    string
	choices []string
}

func (e *ambiguousError) Error() string {
	return fmt.Sprintf("several projects have an app %s; name one: %s", e.word, strings.Join(e.choices, ", "))
}

// findByName returns the app that has a name, a short name or a qualified name; empty if there is none.
func findByName(apps []api.AppStatus, word string) (string, error) {
	var found, choices []string
	for _, a := range apps {
		short := spec.ShortName(a.Project, a.App)
		if a.App == word && (a.Project == "" || short != word) { // it has no other name to choose
			return word, nil
		} else if spec.MatchesName(a.Project, a.App, word) {
			found, choices = append(found, a.App), append(choices, api.ShellQuote(spec.QualifiedName(a.Project, short)))
		}
	}
	if len(found) > 1 {
		return "", &ambiguousError{word, slices.Sorted(slices.Values(choices))}
	}
	return strings.Join(found, ""), nil
}

// askByName is findByName without the list of all apps.
func askByName(ctx context.Context, client *api.Client, word string) (string, error) {
	apps, err := api.Ask(ctx, client, api.OpApps, api.Only(word))
	if err != nil {
		return "", err
	}
	var candidates []api.AppStatus
	for name, app := range apps {
		candidates = append(candidates, api.AppStatus{App: name, Membership: api.Membership{Project: app.ProjectName()}})
	}
	return findByName(candidates, word)
}

// oneNamed returns the app that a verb for one app is about: its ID or its short name stands for its name.
func oneNamed(ctx context.Context, client *api.Client, word string) (string, error) {
	if word == "" {
		return word, nil
	}
	if strings.Trim(word, "0123456789") != "" {
		found, err := askByName(ctx, client, word)
		if found == word {
			successor, err := fetchSuccessor(ctx, client, word)
			return cmp.Or(successor, word), err
		}
		if found != "" || err != nil {
			return found, err
		}
		status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
		if i := slices.IndexFunc(status.Apps, func(a api.AppStatus) bool { return a.Project == word && a.Main }); i >= 0 {
			return status.Apps[i].App, nil
		}
		return word, err
	}
	found, err := names(ctx, client, []string{word})
	if err != nil {
		return "", err
	}
	return found[0], nil
}

// fetchSuccessor returns the app that runs for a project, if the app with the project's name was replaced.
func fetchSuccessor(ctx context.Context, client *api.Client, word string) (string, error) {
	apps, _ := api.Ask(ctx, client, api.OpApps, api.Only(word)) // the request that follows reports an error
	return identity.FetchSuccessor(ctx, client, apps[word])
}

// refuseReplaced keeps a command for a project from acting on the replaced app of the same name. It does not act on the successor
// either, because a script may mean to stop the replaced app.
func refuseReplaced(ctx context.Context, client *api.Client, words []string) error {
	for _, word := range words {
		successor, err := fetchSuccessor(ctx, client, word)
		if err != nil {
			return err
		}
		if successor != "" {
			return api.Errorf(api.CodeConflict, fmt.Sprintf("name %s, or %s for the replaced app", release.QuoteFullName(word, successor),
				release.QuoteFullName(word, word)), "the app %s was replaced by %s", word, successor)
		}
	}
	return nil
}

func appNames(status api.Status) []string {
	all := make([]string, len(status.Apps))
	for i, app := range status.Apps {
		all[i] = app.App
	}
	return all
}
