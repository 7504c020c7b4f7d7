package cli

import (
	"context"
	"flag"
	"fmt"
	"net/url"
	"strings"

	"meshnode/node/portable/api"
)

func purgeVerb() verb {
	return verb{
		name: "purge", args: "<app> [path...]", brief: "drop a site's cached pages, on every server",
		more: []string{
			"A path stands for its pages with any query. Without paths and tags, all pages are dropped.",
			"In a Next.js app it acts like revalidatePath and revalidateTag.",
		},
		examples: []string{"meshnode purge shop /pricing", "meshnode purge shop -tag products", "meshnode purge shop"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			var request api.PurgeRequest
			fs.Func("tag", "`name` in the Cache-Tag of the pages to drop; repeatable", func(name string) error {
				request.Tags = append(request.Tags, name)
				return nil
			})
			return func(ctx context.Context, c *console, in input) (err error) {
				words := append(in.args, in.after...)
				if len(words) == 0 {
					return usagef("name the app whose pages are to be dropped")
				}
				request.Paths, err = parsePaths(words[1:])
				if err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) error { return t.purge(ctx, c, client, words[0], request) })
			}
		},
	}
}

// parsePaths also takes URLs, as they are copied from a browser.
func parsePaths(words []string) (paths []string, err error) {
	for _, word := range words {
		u, err := url.Parse(word)
		if err == nil && u.Host != "" && u.Path == "" {
			u.Path = "/"
		}
		if err != nil || !strings.HasPrefix(u.Path, "/") {
			return nil, usagef("%q is no path; begin it with a slash, or name a tag with -tag", word)
		}
		if strings.Contains(u.Path, "*") {
			return nil, usagef("%q: a path has no wildcards; give its pages a Cache-Tag, or leave the path out to drop all", word)
		}
		paths = append(paths, u.Path)
	}
	return paths, nil
}

func (t *target) purge(ctx context.Context, c *console, client *api.Client, name string, request api.PurgeRequest) error {
	app, err := oneNamed(ctx, client, name)
	if err != nil {
		return err
	}
	result, err := api.Ask(ctx, client, api.OpPurgeCache, request, app)
	switch {
	case err != nil:
		return err
	case len(result.Behind) > 0:
		return fmt.Errorf("%s is purged, except on %s, which follows when it can be reached; see: meshnode status", app,
			strings.Join(result.Behind, ", "))
	case t.json:
		return c.printJSON(result)
	}
	return c.print("%s: purged on every server that is up", app)
}
