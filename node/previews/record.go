package previews

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"meshnode/node/cluster/join"
	"meshnode/node/cluster/sealed"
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

// records reads and writes what the cluster stores about previews.
type records struct {
	config sealed.Config
	keys   *join.Keyring
}

func (s records) store() sealed.Store { return sealed.Store{Config: s.config, Keys: s.keys} }

func (s records) previewRecord(project string) sealed.Record[record] {
	return sealed.New[record](s.store(), spec.PreviewPrefix+project)
}

func (s records) settingsRecord(of string) sealed.Record[settings] {
	return sealed.New[settings](s.store(), spec.PreviewSettingsPrefix+of)
}

// ordersRecord has the time of each certificate that a project's previews have ordered lately.
func (s records) ordersRecord(of string) sealed.Record[[]time.Time] {
	return sealed.New[[]time.Time](s.store(), ordersPrefix+of)
}

// remove fails with a conflict if the preview has been renewed since state.
func (s records) remove(ctx context.Context, state *spec.Cluster, project string) error {
	return s.previewRecord(project).Delete(ctx, state)
}

// find returns the zero value if the project is no preview.
func (s records) find(state *spec.Cluster, project string) (record, error) {
	return s.previewRecord(project).Load(state)
}

func (s records) findSettings(state *spec.Cluster, of string) (settings, error) {
	return s.settingsRecord(of).Load(state)
}

// list returns all previews, sorted by project. It fails if one is unreadable, because what has no record is removed.
func (s records) list(state *spec.Cluster) ([]record, error) {
	var all []record
	for _, project := range sealed.List(state, spec.PreviewPrefix) {
		r, err := s.find(state, project)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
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
