package databases

import (
	"os"
	"sync"
	"time"

	"meshnode/store/spec"
)

// restartTime is for how long a database may be down before a planned restart counts as a failure.
const restartTime = 30 * time.Second

// restartLog knows the restarts that this node has begun, and those that a command has announced.
type restartLog struct {
	mu    sync.Mutex         // guards begun
	begun map[string]restart // by unit
}

type restart struct {
	what string
	at   time.Time
}

// add ignores a further attempt to restart the same thing, or it would hide a failure for good.
func (l *restartLog) add(unit, what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.begun == nil {
		l.begun = make(map[string]restart)
	}
	if l.begun[unit].what != what {
		l.begun[unit] = restart{what, time.Now()}
	}
}

func (l *restartLog) listUnits() (units []string) {
	l.mu.Lock()
	for unit, r := range l.begun {
		if time.Since(r.at) < restartTime {
			units = append(units, unit)
		}
	}
	l.mu.Unlock()
	files, _ := os.ReadDir(spec.RestartsFolder) // usually there is none
	for _, file := range files {
		info, err := file.Info()
		if err == nil && time.Since(info.ModTime()).Abs() < restartTime {
			units = append(units, file.Name())
		}
	}
	return units
}
