package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Page is a tab of Chromium.
type Page struct {
	t        *testing.T
	requests *json.Encoder
	answers  *json.Decoder
}

// Need skips a test where there is no browser.
func Need(t *testing.T) {
	t.Helper()
	_, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("needs: apt-get install chromium")
	}
	_, err = os.Stat(lab.App(t, "node_modules/puppeteer-core"))
	if err != nil {
		t.Skip("needs the packages of e2e/apps: .ci/setup")
	}
}

// Open shows url in a browser on host until the test ends.
func Open(t *testing.T, host *lab.Host, url string) *Page {
	t.Helper()
	cmd := host.Command("node", lab.App(t, "chromium.js"), t.TempDir())
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	err = cmd.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		_, _ = io.Copy(io.Discard, out)
		err := cmd.Wait()
		if err != nil {
			t.Errorf("the page has had an error: %v", err)
		}
	})
	p := &Page{t: t, requests: json.NewEncoder(in), answers: json.NewDecoder(out)}
	p.call("open", url)
	return p
}

func (p *Page) call(action, argument string) string {
	p.t.Helper()
	err := p.requests.Encode([]string{action, argument})
	if err != nil {
		p.t.Fatal(err)
	}
	var answer struct{ Value, Error string }
	err = p.answers.Decode(&answer)
	if err != nil || answer.Error != "" {
		p.t.Fatalf("%s %s: %v %s", action, argument, err, answer.Error)
	}
	return answer.Value
}

// Evaluate returns the value of an expression in the page, as text.
func (p *Page) Evaluate(expression string) string {
	p.t.Helper()
	return p.call("evaluate", expression)
}

// Press presses a key, such as Escape.
func (p *Page) Press(key string) {
	p.t.Helper()
	p.call("press", key)
}

// Text returns the visible text of the first element that a CSS selector finds, or "".
func (p *Page) Text(selector string) string {
	p.t.Helper()
	return p.Evaluate(fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector))
}

// Await waits until the text of an element matches a regular expression.
func (p *Page) Await(selector, pattern string) {
	p.t.Helper()
	want := regexp.MustCompile(pattern)
	lab.Eventually(p.t, time.Minute, func() error {
		if !want.MatchString(p.Text(selector)) {
			return fmt.Errorf("%s does not match %s:\n%s", selector, pattern, p.Text("body"))
		}
		return nil
	})
}

// Follow waits for a link within an element whose text matches a regular expression, and follows it with the keyboard.
func (p *Page) Follow(selector, pattern string) {
	p.t.Helper()
	p.Await(selector, pattern)
	const focusLink = "[...document.querySelectorAll(%q)].find((a) => new RegExp(%q).test(a.textContent)).focus()"
	p.Evaluate(fmt.Sprintf(focusLink, selector+" a", pattern))
	p.Press("Enter")
}
