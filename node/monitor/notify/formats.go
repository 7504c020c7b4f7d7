package notify

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

var (
	discordPath     = regexp.MustCompile(`^/api(/v\d+)?/webhooks/\d+/[^/]+/?$`)
	discordMarkdown = regexp.MustCompile("[\\\\*_~|`<>\\[\\]#]")
)

// The longest messages that Discord takes, in characters, and that ntfy does not turn into an attachment, in bytes. The others take more.
const (
	maxMessage      = 2000
	maxMessageBytes = 4096
)

func detectFormat(to *url.URL) string {
	switch {
	case strings.HasPrefix(to.Path, "/services/"):
		return spec.FormatSlack
	case discordPath.MatchString(to.Path):
		return spec.FormatDiscord
	case strings.HasSuffix(to.Path, "/triggers/manual/paths/invoke"):
		return spec.FormatTeams
	case to.Hostname() == "chat.googleapis.com":
		return spec.FormatGoogleChat
	case to.Hostname() == "ntfy.sh":
		return spec.FormatNtfy
	}
	return spec.FormatJSON
}

type object = map[string]any

// encodeMessage returns the body, and sets its headers. What an app has printed neither mentions a user nor becomes a link with another
// text.
func encodeMessage(format string, c Change, header http.Header) ([]byte, error) {
	text := "Resolved, " + c.Text
	if c.Event != resolved {
		text = strings.ToUpper(c.Finding.Severity) + ": " + c.Text + strings.TrimSuffix("\n"+c.Finding.Remedy, "\n")
	}
	text = strings.ToValidUTF8(text[:min(len(text), maxMessageBytes-1)], "")
	header.Set("Content-Type", "application/json")
	switch format {
	case spec.FormatSlack:
		return json.Marshal(object{"text": strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text), "mrkdwn": false})
	case spec.FormatDiscord:
		escaped := []rune(discordMarkdown.ReplaceAllString(text, `\$0`))
		return json.Marshal(object{"content": string(escaped[:min(len(escaped), maxMessage)]),
			"allowed_mentions": object{"parse": []string{}}})
	case spec.FormatGoogleChat: // its mentions and links stand in angle brackets
		return json.Marshal(object{"text": strings.NewReplacer("<", "‹", ">", "›").Replace(text)})
	case spec.FormatTeams: // a TextRun has no Markdown. Other workflows have the same kind of URL, and may read the general fields.
		card := object{"type": "AdaptiveCard", "version": "1.2",
			"body": []object{{"type": "RichTextBlock", "inlines": []object{{"type": "TextRun", "text": text}}}}}
		return json.Marshal(object{"event": c.Event, "text": c.Text, "cluster": c.Cluster, "finding": c.Finding, "type": "message",
			"attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}})
	case spec.FormatNtfy:
		header.Set("Content-Type", "text/plain")
		if header.Set("Title", "meshnode"); c.Event != resolved && c.Finding.Severity == api.SeverityCritical {
			header.Set("Priority", "5")
		}
		return []byte(text), nil
	}
	return json.Marshal(c)
}
