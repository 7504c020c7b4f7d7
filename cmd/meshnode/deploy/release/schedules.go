package release

import "meshnode/store/spec"

// chooseSchedules records whether a stage's jobs run on their schedules. Without the flag, the stage keeps its last choice.
func (d *draft) chooseSchedules(apps []spec.App) {
	if d.Stage == "" {
		return
	}
	isOn := false
	for _, old := range d.folder.Current {
		isOn = isOn || old.HasSchedules
	}
	if d.Schedules != nil {
		isOn = *d.Schedules
	}
	for i, app := range apps {
		apps[i].HasSchedules = isOn
		if apps[i].IsScheduleOff() {
			d.Logf("%s: its schedule is off, as in every stage; to turn it on: -schedules", app.Name)
		}
	}
}
