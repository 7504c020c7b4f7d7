package api

// orEmpty replaces a nil slice with an empty one. The filled methods apply it to responses, so that scripts get [] and never null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func (s Status) filled() Status {
	s.Members, s.Apps, s.Warnings = orEmpty(s.Members), orEmpty(s.Apps), orEmpty(s.Warnings)
	if s.Settings == nil {
		s.Settings = map[string]string{}
	}
	for i := range s.Members {
		if s.Members[i].Tags == nil {
			s.Members[i].Tags = map[string]string{}
		}
	}
	for i := range s.Apps {
		s.Apps[i].Listen = orEmpty(s.Apps[i].Listen)
	}
	return s
}

func (d Description) filled() Description {
	d.Nodes, d.Exits, d.Listeners = orEmpty(d.Nodes), orEmpty(d.Exits), orEmpty(d.Listeners)
	d.Status.Listen = orEmpty(d.Status.Listen)
	for i := range d.Nodes {
		d.Nodes[i].Workers = orEmpty(d.Nodes[i].Workers)
	}
	return d
}

// redactFor hides the values of secret variables from all callers (Masked), and of all variables from read-only callers (Viewed).
func (d Description) redactFor(c Caller) Description {
	if c.Role == RoleViewer {
		d.App = d.App.Viewed()
	}
	d.App = d.App.Masked()
	return d.filled()
}

func (p Progress) filled() Progress {
	p.Nodes = orEmpty(p.Nodes)
	return p
}

func (e Explanation) filled() Explanation {
	e.Last = orEmpty(e.Last)
	return e
}

func (a Audit) filled() Audit {
	a.Entries, a.Missing = orEmpty(a.Entries), orEmpty(a.Missing)
	return a
}

func (k KeptAnswer) filled() KeptAnswer {
	k.Names = orEmpty(k.Names)
	return k
}

func (r Rotation) filled() Rotation {
	r.Nodes, r.Left, r.Operators = orEmpty(r.Nodes), orEmpty(r.Left), orEmpty(r.Operators)
	return r
}

func (r Recovery) filled() Recovery {
	r.Lost, r.Others = orEmpty(r.Lost), orEmpty(r.Others)
	return r
}
