package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"maps"
	"os"
	"slices"
	"strconv"

	"meshnode/cmd/meshnode/local"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

func serveVerb() verb {
	return verb{
		name: "serve", aliases: []string{"expose"}, args: "[folder] [port]",
		brief: "serve the files of a folder on every server, as pm2 serve does",
		more: []string{
			"The default is this folder on port 8080. It is an ordinary app: -host makes it a site, and",
			"meshnode delete removes it. In an app file, write root without a script.",
		},
		examples: []string{"meshnode serve dist 8080", "meshnode serve -spa -host shop.example.com dist", "meshnode serve -here dist"},
		groups: func() []flagGroup {
			return []flagGroup{{"The files", "here spa ftp basic-auth-username basic-auth-password"}, {"The app (as for start)", ""}}
		},
		declare: func(fs *flag.FlagSet) action {
			f := &serveFlags{startFlags: startFlags{app: appfile.NewFlags(fs), changeFlags: declareChange(fs)}}
			fs.BoolVar(&f.replace, "replace", false,
				"replace the app with this name, worker by worker; omitted options keep their values")
			fs.BoolVar(&f.inProcess, "here", false, "serve in this process until Ctrl-C; no node is needed")
			fs.BoolVar(&f.listing, "ftp", false, "list folders that have no index.html")
			fs.Func("basic-auth-username", "`name` user name for basic authentication", setCredential(&f.user))
			fs.Func("basic-auth-password", "`password` password for basic authentication", setCredential(&f.password))
			return withPM2Flags(fs, f.runServe)
		},
	}
}

// setCredential returns a flag setter that rejects an empty value, so that an unset shell variable cannot leave the files public.
func setCredential(field *string) func(string) error {
	return func(value string) error {
		if *field = value; value == "" {
			return errors.New("it is empty; give a value, or leave out both flags to serve the files without a password")
		}
		return nil
	}
}

type serveFlags struct {
	startFlags
	inProcess, listing bool
	user, password     string
}

func (f *serveFlags) runServe(ctx context.Context, c *console, in input) error {
	if len(in.args) > 2 || in.after != nil {
		return usagef("too many arguments; give only a folder and a port")
	}
	in.args = append(in.args, "", "")
	folder, port := in.args[0], in.args[1]
	if _, err := strconv.ParseUint(folder, 10, 16); err == nil && port == "" && !stat.MayExist(c.path(folder)) { // a lone number is a port
		folder, port = "", folder
	}
	if (f.user == "") != (f.password == "") {
		return &usageError{err: spec.ErrIncompleteAuth}
	}
	if f.inProcess {
		return local.ServeFiles(ctx, local.FileServer{Folder: folder, Port: port, SPA: f.app.IsSPA(), Listing: f.listing,
			User: f.user, Password: f.password, Getenv: c.variable, Abs: c.path, Printf: c.say})
	}
	folder = c.path(cmp.Or(folder, "."))
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		return usagef("there is no folder %s", folder)
	}
	return f.with(c, func(client *api.Client) error {
		env, secret, err := f.workerEnv(ctx, client)
		if err != nil {
			return err
		}
		if err := f.app.Serve(folder, port, env, secret); err != nil {
			return &usageError{err: err}
		}
		return f.startNew(ctx, c, client, input{args: []string{""}})
	})
}

// workerEnv returns the file server's variables. The password becomes a secret if the cluster has a key (a member reports Trusted).
func (f *serveFlags) workerEnv(ctx context.Context, client *api.Client) (env, secret map[string]string, err error) {
	env = make(map[string]string)
	if f.listing {
		env["PM2_SERVE_FTP"] = "true"
	}
	if f.user == "" {
		return env, nil, nil
	}
	env[spec.BasicAuth], env[spec.BasicAuthUser] = "true", f.user
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, nil, err
	}
	password := map[string]string{spec.BasicAuthPassword: f.password}
	if slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool { return m.Trusted != nil }) {
		return env, password, nil
	}
	maps.Copy(env, password)
	return env, nil, nil
}
