package secretfile

import "testing"

func TestNamed(t *testing.T) {
	for want, names := range map[NameClass][]string{
		Secret:  {"ecosystem.config.js", "a/ecosystem.config.cjs", "ecosystem.prod.config.js", "ecosystem.json", "Ecosystem.Config.JSON", "pm2.json", "meshnode.yaml", "meshnode.prod.yml", "ecosystem.config.js~", "ecosystem.json.bak", "prod.env", "cluster.key", "cluster.key.former", "id_rsa", "id_ed25519", "store.p12"},
		Suspect: {"shop.json", "process.json", "app.config.js", "ecosystem.js", "server.key", "fullchain.pem", "data.yml", "vite.config.mjs.old"},
		Plain:   {"index.html", "app.js", "main.3f2a.js", "id_rsa.pub", "id_card.png", "environment.js", "env.js", "meshnode.html", "ecosystem.html", "a.css"},
	} {
		for _, name := range names {
			if got := ClassifyName(name); got != want {
				t.Errorf("%s: %d, want %d", name, got, want)
			}
		}
	}
}
