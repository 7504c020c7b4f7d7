package appdata

import (
	"errors"

	"golang.org/x/sys/unix"
)

// A shared path is app data that is moved out of a release folder to a permanent location, its home. If the home is on another disk, the
// move copies to a temporary name, renames the copy, and only then removes the original.

func (s *sharedPath) copyToHome() error {
	tmp := tempName(s.homeName, "new")
	err := s.homeDir.RemoveAll(tmp)
	if err == nil {
		err = s.dir.Copy(s.name, s.homeDir, tmp)
	}
	if err == nil {
		err = s.homeDir.Sync()
	}
	if err == nil {
		err = s.homeDir.Rename(tmp, s.homeName)
	}
	if err != nil {
		return errors.Join(err, s.homeDir.RemoveAll(tmp))
	}
	return nil
}

// moveToOtherDisk moves the path to a new home and leaves a symlink. A second copy picks up the app's writes during the first.
func (s *sharedPath) moveToOtherDisk() error {
	if err := s.copyToHome(); err != nil {
		return err
	}
	first := true
	return s.replaceWithLink(func(displaced string) error {
		if first { // called twice: for leftovers of a crash, then for the entry that the link displaced
			first = false
			return nil
		}
		return errors.Join(s.dir.Copy(displaced, s.homeDir, s.homeName), s.homeDir.Sync())
	})
}

func (s *sharedPath) moveWithoutLink() error {
	err := s.dir.Move(s.name, s.homeDir, s.homeName)
	if !errors.Is(err, unix.EXDEV) {
		return err
	}
	if err := s.copyToHome(); err != nil {
		return err
	}
	trash := tempName(s.name, "former") // never leave a half-removed folder under the real name
	if err := errors.Join(s.dir.RemoveAll(trash), s.dir.Rename(s.name, trash)); err != nil {
		return err
	}
	return s.dir.RemoveAll(trash)
}
