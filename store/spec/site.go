package spec

import "strings"

// URLs returns one URL for each of an app's hosts. Each ends in the app's first path pattern, without the modifiers "=" and "*".
func (c *Cluster) URLs(app App) (urls []string) {
	scheme, port, defaultPort := "https", c.Setting(SettingHTTPSPort), "443"
	if app.Web.TLS == TLSOff {
		scheme, port, defaultPort = "http", c.Setting(SettingHTTPPort), "80"
	}
	suffix := ""
	if port != defaultPort {
		suffix = ":" + port
	}
	if len(app.Web.Paths) > 0 {
		suffix += strings.TrimSuffix(strings.Trim(app.Web.Paths[0], "=*"), "/")
	}
	for _, host := range app.Web.Hosts {
		urls = append(urls, scheme+"://"+host+suffix)
	}
	return urls
}
