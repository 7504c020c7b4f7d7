package deploys

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// productionMarker is in each value of production and of the other project that a preview's certificate must not see.
const productionMarker = "only-for-production"

// rawClient sends requests that no command would.
type rawClient struct {
	t      *testing.T
	client *http.Client
}

func newRawClient(t *testing.T, ci pipeline) rawClient {
	text, err := os.ReadFile(ci.certificate)
	if err != nil {
		t.Fatal(err)
	}
	pass, err := peerport.ParsePass(text)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (conn net.Conn, err error) {
		err = ci.Lab.Inside(func() error {
			conn, err = pass.Dial(ctx, ci.N.IP+":7946")
			return err
		})
		return conn, err
	}}
	t.Cleanup(transport.CloseIdleConnections)
	return rawClient{t, &http.Client{Transport: transport}}
}

func (c rawClient) send(method, path string, value any) (status int, answer string) {
	c.t.Helper()
	body, err := json.Marshal(value)
	if err != nil {
		c.t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header.Set("Upgrade", "meshnode-session/1")
	response, err := c.client.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // a session ends as it likes
	return response.StatusCode, string(text)
}

// listOperations reads the API's table, so that no new operation can be missed.
func listOperations(t *testing.T) (patterns []string) {
	text, err := os.ReadFile(lab.Path(t, "node/portable/api/operations.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, found := range regexp.MustCompile(`\{"([A-Z]+ /\S+)", `).FindAllStringSubmatch(string(text), -1) {
		patterns = append(patterns, found[1])
	}
	return patterns
}

// openToPreviews are the operations that do not refuse a request about production. Each shows only what a deploy of a preview needs.
func openToPreviews() []string {
	return []string{
		"GET /v1/apps", "GET /v1/apps/{app}", "GET /v1/builder", "GET /v1/identity", "GET /v1/previews", "GET /v1/projects",
		"GET /v1/status", "GET /v1/whoami", "POST /v1/builder/nodejs", "POST /v1/chunks", "POST /v1/chunks/missing", "POST /v1/files",
		"POST /v1/previews", "POST /v1/production/credentials", "POST /v1/refusals", "POST /v1/trials",
	}
}

func TestCertificateForPreviewsReachesNothingElse(t *testing.T) {
	p, _ := newProject(t, 1, previewSite+", env: { GREETING: "+productionMarker+" }, request_headers: { X-Key: "+productionMarker+" }")
	p.Release("1", 0, "-settle", "0")
	p.N.Must("start", "-n", productionMarker, "-i", "1", fixture.WriteFile(t, lab.AppDir(t)+"/idle.js", "setInterval(() => {}, 1e6)"))
	ci := newPipeline(p)
	p.Apps(previewSite)
	p.Write("VERSION", "2")
	preview, _ := ci.deploy("pr-1")
	var production []api.Description
	err := json.Unmarshal([]byte(p.N.Must("describe", "-json", "shop").Out), &production)
	if err != nil {
		t.Fatal(err)
	}
	deployment := regexp.MustCompile(`deployment=(\d+)`).FindStringSubmatch(p.N.Must("audit").Out)[1] // the first is production's
	raw := newRawClient(t, ci)
	t.Run("every operation", func(t *testing.T) { callEveryOperation(t, raw, production[0].App, deployment) })
	t.Run("forged deploys", func(t *testing.T) { sendForgedDeploys(t, raw, preview) })
	expectSite(p, "shop.test", "/", "1"+productionMarker)
	ci.expectPage(preview, "/", "2")
}

func callEveryOperation(t *testing.T, raw rawClient, production spec.App, deployment string) {
	bodies := map[string]any{
		"POST /v1/builder/nodejs":  api.NodeQuery{App: "shop"},
		"POST /v1/previews/delete": api.PreviewRequest{Of: "other", Name: "pr-1"},
		"POST /v1/deployments":     api.DeployRequest{Project: "shop", Source: &spec.Source{}, Apps: []spec.App{production}},
		"POST /v1/builds":          api.BuildRequest{App: production},
	}
	fill := strings.NewReplacer("{app}", "shop", "{project}", "shop", "{node}", "h1", "{id}", deployment, "{action}", "url")
	var open []string
	for _, pattern := range listOperations(t) {
		method, path, _ := strings.Cut(fill.Replace(pattern), " ")
		body, isSpecial := bodies[pattern]
		if !isSpecial {
			body = struct{}{}
		}
		query := "?app=shop&release=1"
		if pattern == "GET /v1/logs" {
			query = "?app=shop"
		}
		status, answer := raw.send(method, path+query, body)
		isForServers := strings.Contains(pattern, " /peer/") && status == http.StatusNotFound
		if status == http.StatusForbidden || isForServers {
			t.Logf("refused  %s", pattern)
			continue
		}
		t.Logf("open     %s", pattern)
		open = append(open, pattern)
		if strings.Contains(answer, productionMarker) || strings.Contains(answer, production.Bundle.Name) {
			t.Errorf("%s shows production: %s", pattern, answer)
		}
	}
	slices.Sort(open)
	if !slices.Equal(open, openToPreviews()) {
		t.Errorf("these are open:\n%q\nwant:\n%q", open, openToPreviews())
	}
}

func sendForgedDeploys(t *testing.T, raw rawClient, preview api.Preview) {
	_, answer := raw.send(http.MethodGet, "/v1/apps/"+preview.Project, nil)
	var own api.Description
	err := json.Unmarshal([]byte(answer), &own)
	if err != nil {
		t.Fatal(err)
	}
	for want, forge := range map[string]func(r *api.DeployRequest, app *spec.App){
		"may not deploy without -preview": func(r *api.DeployRequest, _ *spec.App) { r.Project = "new" },
		"without its files":               func(r *api.DeployRequest, _ *spec.App) { r.Source = nil },
		"may not use -same-secrets":       func(r *api.DeployRequest, _ *spec.App) { r.AllowProductionSecrets = true },
		"a preview has no canary":         func(r *api.DeployRequest, _ *spec.App) { r.Canary = 1 },
		"no longer an app of the project": func(r *api.DeployRequest, app *spec.App) { r.Renamed = map[string]string{app.Name: "shop"} },
		"cannot be an app of the preview": func(_ *api.DeployRequest, app *spec.App) { app.Name = "shop" },
		"may not use the host shop.test":  func(_ *api.DeployRequest, app *spec.App) { app.Web.Hosts = []string{"shop.test"} },
		"would run outside the preview":   func(_ *api.DeployRequest, app *spec.App) { app.Dir = spec.InRelease + "/../../../shared/shop" },
		"needs a port":                    func(_ *api.DeployRequest, app *spec.App) { app.Listen = []string{":3000"} },
		"is not a file of the preview":    func(_ *api.DeployRequest, app *spec.App) { app.Web.Root = spec.InRelease + "/../../.." },
	} {
		request := api.DeployRequest{Project: preview.Project, Source: &spec.Source{}, Apps: []spec.App{own.App.Clone()}}
		forge(&request, &request.Apps[0])
		status, answer := raw.send(http.MethodPost, "/v1/deployments", request)
		if status < http.StatusBadRequest || !strings.Contains(answer, want) {
			t.Errorf("got %d %s, want a refusal with %q", status, answer, want)
		}
	}
}
