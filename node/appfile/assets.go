package appfile

import (
	"fmt"
	"strconv"
	"strings"
)

// assetOptions say which files open pages can still load after a deploy.
func assetOptions(c *choices) []Option {
	return []Option{
		{Keys: "assets", Flags: "assets", Path: true,
			Usage: "`prefix=folder` public folder of hashed files that open pages keep after a deploy, like /assets=dist/assets",
			Text:  "further public folders of [hashed files](deploy.md#open-pages), by URL prefix: `{ /assets: dist/assets }`",
			set:   ownWord("assets", setter{key: keyed(readAssetFolders, &c.run.assets), flag: each(readAssetFlag, &c.run.assets)})},
		{Keys: "keep_assets", Flags: "keep-assets",
			Usage: "`time` for which a former release's hashed files are served (default 24h, 0 turns that off)",
			set:   ownWord("keep_assets", same(readKeepTime, &c.app.Web.Assets.Keep))},
	}
}

// readKeepTime asks for a unit, because nobody means 7 ms by keep_assets: 7.
func readKeepTime(v value) (float64, error) {
	if strings.EqualFold(v.word, "off") || strings.EqualFold(v.word, "false") {
		return -1, nil
	}
	seconds, err := orNever(v)
	if _, notBare := strconv.ParseFloat(v.word, 64); err != nil || notBare == nil && seconds > 0 {
		return 0, fmt.Errorf("%s is no time with a unit, like 12h or 7d; 0 turns it off", v.shown())
	}
	return seconds, nil
}

// assetFolder is an entry of the key assets, as it was typed.
type assetFolder struct{ prefix, dir string }

func newAssetFolder(prefix, dir string) (assetFolder, error) {
	if !strings.HasPrefix(prefix, "/") {
		return assetFolder{}, fmt.Errorf("%q is no URL prefix; begin it with a slash, like /assets", clip(prefix))
	}
	if dir == "" {
		return assetFolder{}, fmt.Errorf("%s has no folder; name one, like dist/assets", clip(prefix))
	}
	return assetFolder{"/" + strings.Trim(strings.TrimSuffix(prefix, "/*"), "/"), dir}, nil
}

func readAssetFolders(v value) (all []assetFolder, err error) {
	if v.kind != object {
		return nil, fmt.Errorf("must name each folder by its URL prefix, like { /assets: dist/assets }, and not be %s", v.kind)
	}
	for _, e := range v.keys {
		dir, err := e.value.scalar()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", clip(e.key), err)
		}
		folder, err := newAssetFolder(e.key, dir)
		if err != nil {
			return nil, err
		}
		all = append(all, folder)
	}
	return all, nil
}

func readAssetFlag(word string) ([]assetFolder, error) {
	prefix, dir, ok := strings.Cut(word, "=")
	if !ok {
		return nil, fmt.Errorf("%q is no URL prefix with a folder, like /assets=dist/assets", clip(word))
	}
	folder, err := newAssetFolder(prefix, dir)
	return []assetFolder{folder}, err
}

// resolveAssetFolders gives the app the folders that were typed. Relative ones start at dir.
func resolveAssetFolders(c *choices, dir string) error {
	if len(c.run.assets) == 0 {
		return nil
	}
	folders := make(map[string]string)
	for _, f := range c.run.assets {
		if _, twice := folders[f.prefix]; twice {
			return fmt.Errorf("assets: %s is named twice; a prefix has one folder", clip(f.prefix))
		}
		folders[f.prefix] = c.path(dir, f.dir)
	}
	c.app.Web.Assets.Folders = folders
	return nil
}
