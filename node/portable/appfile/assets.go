package appfile

import (
	"fmt"
	"strconv"
	"strings"
)

// assetOptions returns the options that keep a previous release's hashed files available to pages still open in browsers.
// ownWord marks a key that PM2 lacks: in a PM2 file, an invalid value is ignored.
func assetOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "assets", Flags: "assets", Path: true,
			Usage: "`prefix=folder` public folder of hashed files that open pages need after a deploy, like /assets=dist/assets",
			Text:  "additional public folders of [hashed files](deploy.md#open-pages), by URL prefix: `{ /assets: dist/assets }`",
			set: ownWord("assets",
				setter{key: bindKey(readAssetFolders, &c.run.assets), flag: bindRepeated(readAssetFlag, &c.run.assets)})},
		{Keys: "keep_assets", Flags: "keep-assets",
			Usage: "`time` how long to keep serving a previous release's hashed files (default 24h, 0 to disable)",
			set:   ownWord("keep_assets", bindValue(readKeepTime, &c.app.Web.Assets.Keep))},
	}
}

// readKeepTime returns seconds, or -1 for off. A unit is required, because keep_assets: 7 would otherwise mean 7 ms.
func readKeepTime(v value) (float64, error) {
	if strings.EqualFold(v.word, "off") || strings.EqualFold(v.word, "false") {
		return -1, nil
	}
	seconds, err := orNever(v) // a duration, with 0 mapped to -1
	if _, numErr := strconv.ParseFloat(v.word, 64); err != nil || (numErr == nil && seconds > 0) {
		return 0, fmt.Errorf("%s is not a time with a unit, like 12h or 7d; 0 turns it off", v.shown())
	}
	return seconds, nil
}

type assetFolder struct{ prefix, dir string }

func newAssetFolder(prefix, dir string) (assetFolder, error) {
	if !strings.HasPrefix(prefix, "/") {
		return assetFolder{}, fmt.Errorf("%q is not a URL prefix; begin it with a slash, like /assets", clip(prefix))
	}
	if dir == "" {
		return assetFolder{}, fmt.Errorf("%s has no folder; name one, like dist/assets", clip(prefix))
	}
	return assetFolder{"/" + strings.Trim(strings.TrimSuffix(prefix, "/*"), "/"), dir}, nil
}

func readAssetFolders(v value) (folders []assetFolder, err error) {
	if v.kind != object {
		return nil, fmt.Errorf("must map URL prefixes to folders, like { /assets: dist/assets }, but is %s", v.kind)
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
		folders = append(folders, folder)
	}
	return folders, nil
}

func readAssetFlag(arg string) ([]assetFolder, error) {
	prefix, dir, ok := strings.Cut(arg, "=")
	if !ok {
		return nil, fmt.Errorf("%q is not of the form prefix=folder, like /assets=dist/assets", clip(arg))
	}
	folder, err := newAssetFolder(prefix, dir)
	return []assetFolder{folder}, err
}

func resolveAssetFolders(c *appConfig, dir string) error {
	if len(c.run.assets) == 0 {
		return nil
	}
	folders := make(map[string]string)
	for _, f := range c.run.assets {
		if _, dup := folders[f.prefix]; dup {
			return fmt.Errorf("assets: %s is named twice; a prefix has one folder", clip(f.prefix))
		}
		folders[f.prefix] = c.absPath(dir, f.dir)
	}
	c.app.Web.Assets.Folders = folders
	return nil
}
