package fsm

import (
	"errors"
	"fmt"

	"meshnode/store/spec"
)

// ReadSnapshot decodes the configuration in a snapshot. Its errors are worded for the operator.
func ReadSnapshot(b []byte) (*spec.Cluster, error) {
	state, err := DecodeState(b)
	if errors.Is(err, ErrUnsupported) {
		return nil, fmt.Errorf("it was written by a newer version of meshnode (%w)", err)
	}
	return state, err
}
