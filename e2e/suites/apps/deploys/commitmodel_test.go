package deploys

import "maps"

// settingsModel predicts what production has. A setting is a secret variable, or an ignored file as "file:PATH".
type settingsModel struct {
	version, previousVersion int
	stored                   map[string]string
	beforeChange             map[string]string // nil unless the last command was a change
	fromCI                   map[string]string // what CI brought last
	fromDeploy               map[string]string // what a deploy stored last
}

// deploy returns whether a deploy goes through. named is the setting that a flag names, if any.
func (m *settingsModel) deploy(version int, brought map[string]string, named string, isCI bool) bool {
	next := maps.Clone(m.stored)
	for name, value := range brought {
		stored, isStored := m.stored[name]
		last, hasRecord := m.fromCI[name]
		if !hasRecord {
			last = m.fromDeploy[name]
		}

		switch {
		case name == named, !isStored, isCI && value != last:
			next[name] = value
		case value != stored && !isCI:
			return false
		}
	}

	for name, value := range brought {
		if isCI {
			m.fromCI[name] = value
		}
		if next[name] != m.stored[name] || name == named {
			m.fromDeploy[name] = value
		}
	}
	m.stored, m.beforeChange = next, nil
	m.version, m.previousVersion = version, m.version
	return true
}

func (m *settingsModel) change(name, value string) {
	m.beforeChange = maps.Clone(m.stored)
	m.stored[name] = value
}

// rollBack undoes a change, or else takes back the code and no setting.
func (m *settingsModel) rollBack() {
	if m.beforeChange != nil {
		m.stored, m.beforeChange = m.beforeChange, nil
		return
	}
	m.version = m.previousVersion
}
