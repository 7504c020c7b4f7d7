package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"meshnode/node/portable/secrets"
	"meshnode/node/portable/text/plaintext"
)

// secretFileFlag turns -secret-env @FILE into one -secret-env NAME=value for each variable of the file.
type secretFileFlag struct {
	flag.Value
	c *console
}

// allowSecretFiles lets a verb's -secret-env, if it has one, name a file.
func (c *console) allowSecretFiles(fs *flag.FlagSet) {
	f := fs.Lookup("secret-env")
	if f != nil {
		f.Value = secretFileFlag{Value: f.Value, c: c}
	}
}

func (f secretFileFlag) Set(arg string) error {
	file, isFile := strings.CutPrefix(arg, "@")
	if !isFile {
		return f.Value.Set(arg)
	}
	variables, err := readSecretFile(f.c.path(file))
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if variables[name] == "" { // an export may lack the values that its platform hides, and must not erase the stored ones
			f.c.say("warning: %s is empty in %s, and is left out", name, file)
			continue
		}
		err = f.Value.Set(name + "=" + variables[name])
		if err != nil {
			return err
		}
	}
	return nil
}

// readSecretFile reads an env file or a JSON object. Its errors quote nothing from the file.
func readSecretFile(path string) (map[string]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, secrets.MaxEnvFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) > secrets.MaxEnvFileBytes {
		return nil, fmt.Errorf("the file is larger than %d KiB", secrets.MaxEnvFileBytes>>10)
	}
	variables, err := decodeVariables(plaintext.ToUTF8(content))
	if err != nil {
		return nil, err
	}
	if len(variables) == 0 { // as after an export that has failed
		return nil, errors.New("the file has no variables; write lines like NAME=value, or a JSON object")
	}
	return variables, nil
}

func decodeVariables(content []byte) (variables map[string]string, err error) {
	if !bytes.HasPrefix(bytes.TrimSpace(content), []byte("{")) {
		return secrets.ParseEnvFile(content), secrets.CheckEnvFile(content)
	}
	err = json.Unmarshal(content, &variables)
	if err != nil {
		return nil, errors.New(`the file is not a JSON object of texts, like {"NAME": "value"}`)
	}
	return variables, nil
}
