package notify

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

var (
	discordPath     = regexp.MustCompile(`^/api(/v\d+)?/webhooks/\d+/[^/]+/?$`)
	discordMarkdown = regexp.MustCompile("[\\\\*_~|`<>\\[\\]#]")
)

// Discord rejects longer messages, and ntfy turns them into attachments. The other services have higher limits.
const (
	maxDiscordChars = 2000
	maxNtfyBytes    = 4096
)

func detectFormat(target *url.URL) string {
	switch {
	case strings.HasPrefix(target.Path, "/services/"):
		return spec.FormatSlack
	case discordPath.MatchString(target.Path):
		return spec.FormatDiscord
	case strings.HasSuffix(target.Path, "/triggers/manual/paths/invoke"):
		return spec.FormatTeams
	case target.Hostname() == "chat.googleapis.com":
		return spec.FormatGoogleChat
	case target.Hostname() == "ntfy.sh":
		return spec.FormatNtfy
	}
	return spec.FormatJSON
}

type object = map[string]any

// encodeMessage returns a webhook body and sets its headers. Text is escaped so that app output cannot mention users or disguise links.
func encodeMessage(format string, c Change, header http.Header) ([]byte, error) {
	text := "Resolved, " + c.Text
	if c.Event != eventResolved {
		text = strings.ToUpper(c.Finding.Severity) + ": " + c.Text + strings.TrimSuffix("\n"+c.Finding.Remedy, "\n")
	}
	text = strings.ToValidUTF8(text[:min(len(text), maxNtfyBytes-1)], "")
	header.Set("Content-Type", "application/json")
	switch format {
	case spec.FormatSlack:
		return json.Marshal(object{"text": strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text), "mrkdwn": false})
	case spec.FormatDiscord:
		escaped := []rune(discordMarkdown.ReplaceAllString(text, `\$0`))
		return json.Marshal(object{"content": string(escaped[:min(len(escaped), maxDiscordChars)]),
			"allowed_mentions": object{"parse": []string{}}})
	case spec.FormatGoogleChat: // mentions and links use angle brackets
		return json.Marshal(object{"text": strings.NewReplacer("<", "‹", ">", "›").Replace(text)})
	case spec.FormatTeams: // a TextRun ignores Markdown; the generic fields are for other workflows with the same kind of URL
		card := object{"type": "AdaptiveCard", "version": "1.2",
			"body": []object{{"type": "RichTextBlock", "inlines": []object{{"type": "TextRun", "text": text}}}}}
		return json.Marshal(object{"event": c.Event, "text": c.Text, "cluster": c.Cluster, "finding": c.Finding, "type": "message",
			"attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}})
	case spec.FormatNtfy:
		header.Set("Content-Type", "text/plain")
		if header.Set("Title", "meshnode"); c.Event != eventResolved && c.Finding.Severity == api.SeverityCritical {
			header.Set("Priority", "5")
		}
		return []byte(text), nil
	}
	return json.Marshal(c)
}
