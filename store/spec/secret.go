package spec

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	// SealedPrefix begins the text of a sealed value. What follows is for those to read who have the key.
	SealedPrefix = "sealed:"
	// Masked stands for the value of a secret variable wherever one is shown. Given as a value, it stands for the one that there is.
	Masked = "(secret)"
	// Unseen stands for the value of a variable that its reader may not see.
	Unseen = "(hidden)"
)

// Limits of Cluster.Secrets.
const (
	// MaxSecrets is the largest number of secrets in a cluster. A site that has its certificate from a CA takes three.
	MaxSecrets = 8192
	// MaxSecretBytes is the largest size of one, sealed, in bytes.
	MaxSecretBytes = 96 << 10
	// MaxSecretsBytes is the largest size of all, sealed, in bytes.
	MaxSecretsBytes = 64 << 20
	// MaxSecretName is the largest size of a name, in bytes.
	MaxSecretName = 512
)

// ImportedPrefix begins the names of secrets that are certificates which an operator has imported; behind it stands the first host.
const ImportedPrefix = "certificate/"

// SecretFilePrefix begins the names in Process.SecretEnv that stand for a file; behind it stands its path in the release.
const SecretFilePrefix = "file:"

// IsSecretFile reports whether a name in Process.SecretEnv stands for a file.
func IsSecretFile(name string) bool { return strings.HasPrefix(name, SecretFilePrefix) }

// SecretVariables returns the sorted names in Process.SecretEnv that are variables.
func (a App) SecretVariables() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.Process.SecretEnv)), IsSecretFile)
}

// HasVariable reports whether the app has a plain or secret variable, or a secret file, even an empty one.
func (a App) HasVariable(name string) bool {
	_, isPlain := a.Env[name]
	_, isSecret := a.Process.SecretEnv[name]
	return isPlain || isSecret
}

// Brought stands for a value that came from a shell or an ignored file. By it, CI that repeats a value is told from CI that changes one.
type Brought struct {
	// Digest is a slow, salted hash of the value.
	Digest string `json:"digest"`
	// ByCI is true if CI has brought the value. Only CI replaces such a record.
	ByCI bool `json:"by_ci,omitempty"`
}

// DeletedPrefix begins the names of secrets that hold the secret variables of a deleted app; behind it stands the app's name.
const DeletedPrefix = "deleted/"

// Secret is a text that the servers share and nobody else is to read, such as a certificate with its key.
type Secret struct {
	// Text is the text, sealed.
	Text string `json:"text"`
	// Modified is the Raft index of the command that wrote it.
	Modified uint64 `json:"modified"`
	// Time is when that was proposed, in seconds of Unix time by the proposer's clock.
	Time int64 `json:"time"`
}

var placeholder = regexp.MustCompile(`^\$\{[A-Za-z_][A-Za-z0-9_]*\}$`)

// IsPlaceholder reports whether a text is ${NAME}, which names a variable and is never a secret itself.
func IsPlaceholder(text string) bool { return placeholder.MatchString(text) }

// Sealed reports whether every secret value of a is sealed, as it must be in the configuration.
func (a App) Sealed() bool {
	for _, value := range a.Process.SecretEnv {
		if !strings.HasPrefix(value, SealedPrefix) {
			return false
		}
	}
	return true
}

// Masked returns a copy of a whose secret values and passwords cannot be told.
func (a App) Masked() App {
	a.Process.SecretEnv = replaced(a.Process.SecretEnv, Masked)
	if all := a.Web.Passwords(); len(all) > 0 {
		a.Web = a.Web.clone()
		for _, users := range a.Web.Passwords() {
			for user := range users {
				users[user] = Masked
			}
		}
	}
	return a
}

// Passwords are the users of each Users with what stands there of their passwords, by the path of the location; empty for the whole site.
func (w Web) Passwords() map[string]map[string]string {
	all := make(map[string]map[string]string)
	if len(w.Rules.Users) > 0 {
		all[""] = w.Rules.Users
	}
	for path, l := range w.Locations {
		if len(l.Users) > 0 {
			all[path] = l.Users
		}
	}
	return all
}

// Secrets are all secret values of a: variables by name, and passwords by the path of their location, "=" and the user.
func (a App) Secrets() map[string]string {
	all := make(map[string]string)
	maps.Copy(all, a.Process.SecretEnv)
	for path, users := range a.Web.Passwords() {
		for user, password := range users {
			all[path+"="+user] = password
		}
	}
	return all
}

// Keep puts Masked in the place of these Secrets, within a.
func (a App) Keep(names []string) {
	all := a.Web.Passwords()
	for _, name := range names {
		if path, user, ok := strings.Cut(name, "="); ok {
			all[path][user] = Masked
		} else {
			a.Process.SecretEnv[name] = Masked
		}
	}
}

// Hashed reports whether every password of w is a hash, as it must be in the configuration.
func (w Web) Hashed() bool {
	for _, users := range w.Passwords() {
		for _, password := range users {
			if !IsHashed(password) {
				return false
			}
		}
	}
	return true
}

// Viewed returns a copy of a for those who may see the value of no variable at all.
func (a App) Viewed() App {
	a.Env, a.Web = replaced(a.Env, Unseen), a.Web.clone()
	a.Brought = nil
	hideHeaderValues(a.Web.Rules.RequestHeaders)
	for _, l := range a.Web.Locations {
		hideHeaderValues(l.RequestHeaders)
	}
	return a
}

// hideHeaderValues is for request headers, which often carry a token.
func hideHeaderValues(lines []string) {
	for i, line := range lines {
		if name, value, _ := strings.Cut(line, ":"); value != "" {
			lines[i] = name + ": " + Unseen
		}
	}
}

// replaced returns a copy of variables that all have one value.
func replaced(variables map[string]string, value string) map[string]string {
	variables = maps.Clone(variables)
	for name := range variables {
		variables[name] = value
	}
	return variables
}

func (a App) validateSecrets() error {
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(a.Process.SecretEnv)) {
		_, twice := a.Env[name]
		switch {
		case name == "" || strings.Contains(name, "=") || !passable(name):
			problems = append(problems, fmt.Errorf("secret_env: %q cannot be the name of a variable", clip(name)))
		case twice:
			problems = append(problems, fmt.Errorf("secret_env: %s is in env too, where anybody can read it", clip(name)))
		case !passable(a.Process.SecretEnv[name]):
			problems = append(problems, fmt.Errorf("secret_env: the value of %s holds a zero byte or is not UTF-8", clip(name)))
		}
	}
	return errors.Join(problems...)
}
