package cli

import (
	"flag"

	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/node/portable/appfile"
)

// fileFlags are the flags that say what is taken of an app file.
type fileFlags struct{ release.AppFile }

// declareSwitchEnv is for the verbs that give apps the variables of a file.
func (f *fileFlags) declareSwitchEnv(fs *flag.FlagSet) *fileFlags {
	fs.BoolVar(&f.SwitchEnv, "switch-env", false, "let -env, your shell and your ignored files replace what the apps run with")
	fs.BoolVar(&f.KeepEnv, "keep-env", false, "keep the stored settings where your shell or an ignored file has other values")
	return f
}

// declareFile adds them to fs. env is how the flag for the variables is called; "" where the verb has one of its own.
func declareFile(fs *flag.FlagSet, env string) *fileFlags {
	f := &fileFlags{}
	if env != "" {
		fs.StringVar(&f.Profile, env, "", "`name` with an app file: add the variables of env_<name>, which override env")
	}
	fs.StringVar(&f.Only, "only", "", "`apps` with an app file: only these of its apps, like api,mailer")
	return f
}

// given names a flag that needs an app file and stands on the command line, or "".
func (f *fileFlags) given() string {
	switch {
	case f.Only != "":
		return "-only"
	case f.Profile != "":
		return "-env"
	}
	return ""
}

// isFile reports whether a word of the command line means an app file.
func isFile(word string) bool { return appfile.Is(word) }

// oneFile returns the app file that the arguments name, or the one in this folder that has one of the usual names.
func (c *console) oneFile(in input) (string, error) {
	args := append(in.args, in.after...)
	switch {
	case len(args) > 1:
		return "", usagef("%q is one argument too many; give one file", args[1])
	case len(args) == 1 && !isFile(args[0]):
		return "", usagef("%s is not an app file; the name must end in .config.js, .config.cjs, .config.mjs, .json, .yaml or .yml", args[0])
	case len(args) == 1:
		return args[0], nil
	}
	if name := c.newCaller(nil).FindAppFile(); name != "" {
		return name, nil
	}
	return "", usagef("which file? there is no %s here; to make one: meshnode init -yaml", appfile.Names()[0])
}
