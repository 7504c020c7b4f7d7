package passwords

import (
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// HashAll returns a copy of app with its basic auth passwords hashed. An unchanged or redacted (Masked) password keeps its hash from old.
func HashAll(app, old spec.App) (spec.App, error) {
	if app.Web.Hashed() {
		return app, nil
	}
	app = app.Clone()
	hashes := old.Web.Passwords()
	for path, users := range app.Web.Passwords() {
		for _, user := range slices.Sorted(maps.Keys(users)) {
			password, stored := users[user], hashes[path][user]
			switch {
			case password == spec.Masked && stored == "":
				return app, api.Errorf(api.CodeInvalid, "give the password", "%s has no user %s%s whose password could be kept", app.Name,
					user, formatPath(path))
			case password == spec.Masked, stored != "" && !spec.IsHashed(password) && Matches(stored, password):
				users[user] = stored
			case !spec.IsHashed(password):
				hash, err := Hash(password)
				if err != nil {
					return app, api.Errorf(api.CodeInvalid, "choose another one, or give its hash, as htpasswd makes it",
						"the password of %s%s: %v", user, formatPath(path), err)
				}
				users[user] = hash
			}
		}
	}
	return app, nil
}

func formatPath(path string) string {
	if path == "" {
		return ""
	}
	return " at " + path
}

// ListUnchanged returns the keys of values whose passwords the app already has. Keys have the form path=user, as in spec.App.Secrets.
func ListUnchanged(app spec.App, values map[string]string) (out []string) {
	hashes := app.Web.Passwords()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		path, user, ok := strings.Cut(name, "=")
		stored, value := hashes[path][user], values[name]
		if ok &&
			stored != "" &&
			value != spec.Masked &&
			(stored == value || (!spec.IsHashed(value) && Matches(stored, value))) {
			out = append(out, name)
		}
	}
	return out
}
