package spec

import (
	"errors"
	"slices"
	"strings"
)

// Environment variables that configure basic authentication for the built-in file server. The names are PM2's.
const (
	BasicAuth         = "PM2_SERVE_BASIC_AUTH"
	BasicAuthUser     = "PM2_SERVE_BASIC_AUTH_USERNAME"
	BasicAuthPassword = "PM2_SERVE_BASIC_AUTH_PASSWORD"
)

// ErrIncompleteAuth means that the user name or the password is missing, which would leave the files unprotected.
var ErrIncompleteAuth = errors.New("a password for the files needs a user name, and a user name a password: give both, or neither")

// ReadBasicAuth reads a file server's credentials from its variables. Both are empty if authentication is off.
func ReadBasicAuth(getenv func(name string) string) (user, password string, err error) {
	user, password = getenv(BasicAuthUser), getenv(BasicAuthPassword)
	switch enabled := strings.ToLower(getenv(BasicAuth)); {
	case slices.Contains([]string{"false", "0", "no", "off"}, enabled), enabled == "" && user+password == "":
		return "", "", nil
	case user == "" || password == "":
		return "", "", ErrIncompleteAuth
	}
	return user, password, nil
}

// IsFileServer reports whether the app runs "meshnode serve", the built-in file server.
func (a App) IsFileServer() bool {
	return len(a.Command) > 1 && a.Command[0] == Self && a.Command[1] == "serve"
}

// NeedsPassword reports whether the app is a password-protected file server. If so, nothing else may serve its files.
func (a App) NeedsPassword() bool {
	if !a.IsFileServer() {
		return false
	}
	user, _, err := ReadBasicAuth(a.Variable)
	return user != "" || err != nil
}

// Variable returns the value of one of the workers' environment variables. A secret's value may still be encrypted.
func (a App) Variable(name string) string {
	if v, ok := a.Process.SecretEnv[name]; ok {
		return v
	}
	return a.Env[name]
}
