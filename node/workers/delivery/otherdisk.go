package delivery

import (
	"errors"

	"golang.org/x/sys/unix"
)

// The home of a shared path (its location in the project's shared folder) may be on a different disk than the releases. A move then copies
// to a temporary name, renames the copy, and only then removes the original.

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
		if first { // the first call is for stale data left by a crash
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
