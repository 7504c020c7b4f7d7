package sealed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// maxAttempts limits how often Update yields to another server.
const maxAttempts = 10

var (
	// ErrChanged means that another write came first.
	ErrChanged = api.Errorf(api.CodeConflict, "repeat the command", "another command has changed the same thing at the same time")
	// ErrTooLarge means that a value does not fit into spec.MaxSecretBytes.
	ErrTooLarge = api.Errorf(api.CodeInvalid, "", "a record of the cluster may take %d KiB", spec.MaxSecretBytes>>10)

	errNoKey = api.Errorf(api.CodeInvalid, "start the servers with a cluster key", "this node runs with -insecure, so it keeps no secrets")
)

// Config is the cluster's configuration, as cluster.View has it.
type Config interface {
	State() *spec.Cluster
	CatchUp(ctx context.Context) error
	Propose(ctx context.Context, c fsm.Command) (index uint64, err error)
}

// Store is where records are kept.
type Store struct {
	Config Config        // may be nil for a reader
	Keys   *join.Keyring // nil with -insecure, where no record exists
}

// Record is one value of the type T. The zero value of T stands for none: a missing record loads as it, and saving it deletes the record.
type Record[T any] struct {
	store Store
	name  string
}

// New returns the record with that name, which need not exist.
func New[T any](store Store, name string) Record[T] { return Record[T]{store: store, name: name} }

// List returns the sorted names that begin with prefix, without it.
func List(state *spec.Cluster, prefix string) (names []string) {
	for name := range state.Secrets {
		if rest, hasPrefix := strings.CutPrefix(name, prefix); hasPrefix {
			names = append(names, rest)
		}
	}
	slices.Sort(names)
	return names
}

// Version grows with each write. It is 0 if the record does not exist.
func (r Record[T]) Version(state *spec.Cluster) uint64 { return state.Secrets[r.name].Modified }

// Load returns the value that the record has in state.
func (r Record[T]) Load(state *spec.Cluster) (T, error) {
	var none T
	secret, exists := state.Secrets[r.name]
	if !exists || r.store.Keys == nil {
		return none, nil
	}

	text, err := r.store.Keys.OpenShared(r.name, secret.Text)
	if err != nil {
		return none, fmt.Errorf("open the record %s: %w", r.name, err)
	}

	var value T
	err = json.Unmarshal([]byte(text), &value)
	if err != nil {
		return none, fmt.Errorf("read the record %s: %w", r.name, err)
	}
	return value, nil
}

// Save writes a value that was decided on state. If the record has changed since, it returns ErrChanged once this server has that change.
func (r Record[T]) Save(ctx context.Context, state *spec.Cluster, value T) error {
	if isZero(value) && r.Version(state) == 0 {
		return nil
	}

	err := r.write(ctx, r.Version(state), value)
	if code := api.CodeOf(err); code == api.CodeConflict || code == api.CodeNotFound {
		return cmp.Or(r.store.Config.CatchUp(ctx), error(ErrChanged))
	}
	return err
}

// Delete is Save of no value.
func (r Record[T]) Delete(ctx context.Context, state *spec.Cluster) error {
	var none T
	return r.Save(ctx, state, none)
}

// Put writes a value, whatever the record has.
func (r Record[T]) Put(ctx context.Context, value T) error {
	if isZero(value) && r.Version(r.store.Config.State()) == 0 {
		return nil
	}

	err := r.write(ctx, fsm.Any, value)
	if api.CodeOf(err) == api.CodeNotFound { // another server has deleted it too
		return nil
	}
	return err
}

// Update edits the newest value, and returns the result. edit runs again if another server was faster.
func (r Record[T]) Update(ctx context.Context, edit func(*T) error) (value T, err error) {
	err = r.store.Config.CatchUp(ctx)
	if err != nil {
		return value, err
	}

	for range maxAttempts {
		state := r.store.Config.State()
		value, err = r.Load(state)
		if err != nil {
			return value, err
		}

		err = edit(&value)
		if err != nil {
			return value, err
		}

		err = r.Save(ctx, state, value)
		if !errors.Is(err, ErrChanged) {
			break
		}
	}
	return value, err
}

func (r Record[T]) write(ctx context.Context, version uint64, value T) error {
	sealed, err := r.seal(value)
	if err != nil {
		return err
	}

	secret := fsm.Secret{Name: r.name, Text: sealed, PrevModified: version, Time: time.Now().Unix()}
	_, err = r.store.Config.Propose(ctx, fsm.Command{Secret: &secret})
	return err
}

// seal returns "" for the zero value.
func (r Record[T]) seal(value T) (string, error) {
	if isZero(value) {
		return "", nil
	}
	if r.store.Keys == nil {
		return "", errNoKey
	}

	text, err := json.Marshal(value)
	if err != nil {
		return "", fmt.Errorf("write the record %s: %w", r.name, err)
	}

	sealed := r.store.Keys.SealShared(r.name, string(text))
	if len(sealed) > spec.MaxSecretBytes {
		return "", ErrTooLarge
	}
	return sealed, nil
}

func isZero[T any](value T) bool { return reflect.ValueOf(&value).Elem().IsZero() }
