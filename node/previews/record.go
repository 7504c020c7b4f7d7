package previews

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const defaultKeep = 7 * 24 * time.Hour

// record is the stored JSON of a preview.
type record struct {
	spec.Preview
	Deployed time.Time `json:"deployed"`
	Expires  time.Time `json:"expires"`
	// Index is that of the configuration at its creation, and Created the time. Whatever is older belongs to a namesake.
	Index   uint64    `json:"index"`
	Created time.Time `json:"created"`
	// IsRenewed means that a second deploy has opened it.
	IsRenewed bool `json:"renewed,omitempty"`
	// Orders is how many certificates are reserved for it.
	Orders int `json:"orders,omitempty"`
}

// settings is the stored JSON of what all previews of a project get.
type settings struct {
	Secrets  map[string]string `json:"secrets,omitempty"`
	Shared   []string          `json:"shared,omitempty"`
	IsPublic bool              `json:"public,omitempty"`
	Keep     time.Duration     `json:"keep,omitempty"`
}

func (s settings) keep() time.Duration { return cmp.Or(s.Keep, defaultKeep) }

func (s settings) listNames() []string {
	return append([]string{}, slices.Sorted(maps.Keys(s.Secrets))...)
}

// configuration is the cluster's.
type configuration interface {
	State() *spec.Cluster
	CatchUp(ctx context.Context) error
	Propose(ctx context.Context, c fsm.Command) (index uint64, err error)
}

// records reads and writes what the cluster stores about previews.
type records struct {
	config configuration
	keys   *join.Keyring
}

// load leaves value as it is if there is no such secret.
func (s records) load(state *spec.Cluster, name string, value any) error {
	secret, exists := state.Secrets[name]
	if !exists || s.keys == nil {
		return nil
	}
	text, err := s.keys.OpenShared(name, secret.Text)
	if err != nil {
		return fmt.Errorf("open the record %s: %w", name, err)
	}
	err = json.Unmarshal([]byte(text), value)
	if err != nil {
		return fmt.Errorf("read the record %s: %w", name, err)
	}
	return nil
}

var errChanged = api.Errorf(api.CodeConflict, "repeat the command", "the previews were changed by another command at the same time")

// save returns errChanged, with a current configuration, if the secret has changed since state.
func (s records) save(ctx context.Context, state *spec.Cluster, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	sealed := s.keys.SealShared(name, string(text))
	if len(sealed) > spec.MaxSecretBytes {
		return api.Errorf(api.CodeInvalid, "remove some", "the secrets of a project's previews may take %d KiB", spec.MaxSecretBytes>>10)
	}
	secret := fsm.Secret{Name: name, Text: sealed, PrevModified: state.Secrets[name].Modified, Time: time.Now().Unix()}
	_, err = s.config.Propose(ctx, fsm.Command{Secret: &secret})
	if api.CodeOf(err) == api.CodeConflict || api.CodeOf(err) == api.CodeNotFound {
		return cmp.Or(s.config.CatchUp(ctx), error(errChanged))
	}
	return err
}

// remove fails with a conflict if the preview has been renewed since state.
func (s records) remove(ctx context.Context, state *spec.Cluster, project string) error {
	name := spec.PreviewPrefix + project
	secret := fsm.Secret{Name: name, PrevModified: state.Secrets[name].Modified, Time: time.Now().Unix()}
	_, err := s.config.Propose(ctx, fsm.Command{Secret: &secret})
	return err
}

// find returns the zero value if the project is no preview.
func (s records) find(state *spec.Cluster, project string) (record, error) {
	var r record
	err := s.load(state, spec.PreviewPrefix+project, &r)
	return r, err
}

func (s records) findSettings(state *spec.Cluster, of string) (settings, error) {
	var found settings
	err := s.load(state, spec.PreviewSettingsPrefix+of, &found)
	return found, err
}

// list returns all previews, sorted by project. It fails if one is unreadable, because what has no record is removed.
func (s records) list(state *spec.Cluster) ([]record, error) {
	var all []record
	for name := range state.Secrets {
		project, isRecord := strings.CutPrefix(name, spec.PreviewPrefix)
		if !isRecord {
			continue
		}
		r, err := s.find(state, project)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b record) int { return cmp.Compare(a.Project, b.Project) })
	return all, nil
}

// listOf returns the previews of one project.
func (s records) listOf(state *spec.Cluster, of string) ([]record, error) {
	all, err := s.list(state)
	return slices.DeleteFunc(all, func(r record) bool { return r.Of != of }), err
}

func hasID(all []record, id string) bool {
	return slices.ContainsFunc(all, func(r record) bool { return r.ID == id })
}
