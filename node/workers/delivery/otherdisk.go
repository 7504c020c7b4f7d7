package delivery

import (
	"errors"

	"golang.org/x/sys/unix"
)

// A shared folder may be on another disk than the releases. Then a move is a copy, which appears whole, and only then is the original
// removed.

// copyToHome copies what is at the place, and lets the copy appear in one step.
func (s *place) copyToHome() error {
	arriving := beside(s.kept, "new")
	err := s.keeps.RemoveAll(arriving)
	if err == nil {
		err = s.in.Copy(s.name, s.keeps, arriving)
	}
	if err == nil {
		err = s.keeps.Sync()
	}
	if err == nil {
		err = s.keeps.Rename(arriving, s.kept)
	}
	if err != nil {
		return errors.Join(err, s.keeps.RemoveAll(arriving))
	}
	return nil
}

// moveToOtherDisk is moveOne for a home that does not exist. A second copy brings what a running app has written during the first.
func (s *place) moveToOtherDisk() error {
	if err := s.copyToHome(); err != nil {
		return err
	}
	first := true
	return s.link(func(former string) error {
		if first { // link asks first for what a crash has left, which is older
			first = false
			return nil
		}
		return errors.Join(s.in.Copy(former, s.keeps, s.kept), s.keeps.Sync())
	})
}

// moveAnywhere moves what is at the place to a home that may be on another disk, and leaves no link.
func (s *place) moveAnywhere() error {
	err := s.in.Move(s.name, s.keeps, s.kept)
	if !errors.Is(err, unix.EXDEV) {
		return err
	}
	if err := s.copyToHome(); err != nil {
		return err
	}
	leaving := beside(s.name, "former") // half a folder must not stay under its name
	if err := errors.Join(s.in.RemoveAll(leaving), s.in.Rename(s.name, leaving)); err != nil {
		return err
	}
	return s.in.RemoveAll(leaving)
}
