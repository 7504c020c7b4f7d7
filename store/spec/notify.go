package spec

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// SettingNotify is the webhook for alerts. It is stored as the secret NotifySecret.
const (
	SettingNotify = "notify"
	NotifySecret  = "notify/url"
)

var webhookURL = regexp.MustCompile(`^https?://(:[!-.0-~]+@)?[\w\[][!-~]*$`)

// ValidateNotify checks a webhook URL. The placeholder Masked stands for the stored URL. Errors never include the value, which is secret.
func ValidateNotify(value string) error {
	if value == "" || value == Masked {
		return nil
	}
	if len(value) > 2048 || !webhookURL.MatchString(value) {
		return fmt.Errorf("%s: give the URL of a webhook, like https://hooks.slack.com/services/..., or nothing to turn it off",
			SettingNotify)
	}
	return nil
}

// SettingNotifyFormat is the format of the webhook's messages. If unset, it is inferred from the URL.
const SettingNotifyFormat = "notify_format"

// Values of SettingNotifyFormat.
const (
	FormatJSON       = "json"
	FormatSlack      = "slack"
	FormatDiscord    = "discord"
	FormatTeams      = "teams"
	FormatGoogleChat = "google-chat"
	FormatNtfy       = "ntfy"
)

func normalizeNotifyFormat(value string) (string, error) {
	formats := []string{FormatJSON, FormatSlack, FormatDiscord, FormatTeams, FormatGoogleChat, FormatNtfy}
	if value = strings.ToLower(value); value != "" && !slices.Contains(formats, value) {
		return "", fmt.Errorf("%s: %q is none of %s", SettingNotifyFormat, clip(value), strings.Join(formats, ", "))
	}
	return value, nil
}
