package simtest

func (c Config) Draws() uint64 { return c.draws() }
