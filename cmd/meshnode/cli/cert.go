package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/node/portable/config/certfile"
	"meshnode/node/portable/text/plaintext"
)

const maxCertFileBytes = 256 << 10

const maxFilesPerImport = 8

type certFlags struct {
	*target
	passwordFile string
}

func certVerb() verb {
	return verb{
		name: "cert", args: "import <file>...|list|delete <host>", brief: "import, list and delete the certificates of sites",
		more: []string{
			"For import, give the files of the certificate, its chain and its key, in any order: PEM, DER,",
			".p7b, or one .pfx. Every server serves it at once, and open connections stay. It replaces the",
			"certificate with the same first host. The key is encrypted with the cluster key, and is never",
			"shown again.",
		},
		examples: []string{"meshnode cert import fullchain.pem privkey.pem",
			"meshnode cert import certificate.crt ca_bundle.crt private.key", "meshnode cert import -password-file password.txt site.pfx",
			"meshnode cert list", "meshnode cert delete shop.example.com"},
		declare: func(fs *flag.FlagSet) action {
			f := &certFlags{target: declareTarget(fs)}
			fs.StringVar(&f.passwordFile, "password-file", "", "`file` with the password of a .pfx; or set MESHNODE_CERT_PASSWORD")
			return func(ctx context.Context, c *console, in input) error {
				return f.runSubcommand(ctx, c, append(in.args, in.after...))
			}
		},
	}
}

func (f *certFlags) runSubcommand(ctx context.Context, c *console, args []string) error {
	if len(args) == 0 {
		return usagef("import, list or delete?")
	}
	minArgs, maxArgs := 1, 1
	switch args[0] {
	case "import":
		minArgs, maxArgs = 2, 1+maxFilesPerImport
	case "delete":
		minArgs, maxArgs = 2, 2
	case "list":
	default:
		if suggestion := config.Nearest(args[0], []string{"import", "list", "delete"}); suggestion != "" {
			return usagef("unknown subcommand %q; did you mean %s?", args[0], suggestion)
		}
		return usagef("unknown subcommand %q; use import, list or delete", args[0])
	}
	switch {
	case len(args) > maxArgs:
		return usagef("%q is one argument too many", args[maxArgs])
	case len(args) < minArgs && args[0] == "import":
		return usagef("which certificate? give its file, and those of its chain and key")
	case len(args) < minArgs:
		return usagef("which certificate? give its host; see: meshnode cert list")
	case args[0] == "import":
		return f.importCert(ctx, c, args[1:])
	}
	return f.with(c, func(client *api.Client) error {
		if args[0] == "list" {
			return f.listCerts(ctx, c, client)
		}
		return f.deleteCert(ctx, c, client, args[1])
	})
}

func (f *certFlags) importCert(ctx context.Context, c *console, names []string) error {
	password := c.getenv("CERT_PASSWORD")
	if f.passwordFile != "" {
		text, err := readCertFile(c.path(f.passwordFile))
		if err != nil {
			return err
		}
		password = strings.TrimRight(string(plaintext.ToUTF8(text)), "\r\n")
	}
	var files []certfile.File
	for _, name := range names {
		data, err := readCertFile(c.path(name))
		if err != nil {
			return err
		}
		files = append(files, certfile.File{Name: name, Data: data})
	}
	var request api.CertificateRequest
	var err error
	if request.Certificate, request.Key, err = certfile.ReadFiles(files, password); err != nil {
		return err
	}
	return f.with(c, func(client *api.Client) error {
		imported, err := api.Ask(ctx, client, api.OpImportCertificate, request)
		switch {
		case err != nil:
			return err
		case f.json:
			return c.printJSON(imported)
		}
		return c.print("%s: served by every server, until %s", strings.Join(imported.Hosts, ", "), utcTime(imported.Expires))
	})
}

func readCertFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxCertFileBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) == 0:
		return nil, fmt.Errorf("%s is empty", path)
	case len(text) > maxCertFileBytes:
		return nil, errors.New(path + " is too large for a certificate or a key")
	}
	return text, nil
}

func (f *certFlags) listCerts(ctx context.Context, c *console, client *api.Client) error {
	list, err := api.Ask(ctx, client, api.OpCertificates, api.None{})
	switch {
	case err != nil:
		return err
	case f.json:
		return c.printJSON(list)
	case len(list) == 0:
		return c.print("there is no certificate")
	}
	table := layout.NewTable("HOSTS", "EXPIRES", "SOURCE", "ISSUER")
	hint := ""
	for _, cert := range list {
		hosts, expires := cert.Name, utcTime(cert.Expires)
		if more := len(cert.Hosts) - 1; more > 0 {
			hosts += fmt.Sprintf(" and %d more", more)
			hint = "all hosts: meshnode cert list -json\n"
		}
		if cert.Expired {
			expires += " (expired)"
		}
		issuer := cert.Issuer
		if cert.Expires.IsZero() {
			expires = "-"
		}
		if cert.Error != "" {
			issuer = strings.TrimPrefix(issuer+"; ", "; ") + cert.Error
		}
		table.Row(hosts, expires, cert.Source, issuer)
	}
	return c.printText(table.String() + hint)
}

func (f *certFlags) deleteCert(ctx context.Context, c *console, client *api.Client, host string) error {
	deleted, err := api.Ask(ctx, client, api.OpDeleteCertificate, api.None{}, host)
	switch {
	case err != nil:
		return err
	case f.json:
		return c.printJSON(deleted)
	}
	return c.print("deleted the certificate of %s", deleted.Name)
}
