// The current view: a time range and filters. All panels subscribe to its changes.

class View {
  constructor(run) {
    this.run = run;
    this.filter = {key: '', client: '', region: '', kind: '', outcome: ''};
    // mark is the selected violation. Its operations are highlighted, and its key must match exactly.
    this.mark = null;
    this.listeners = [];
    this.hoverers = [];
    this.waiting = false;
    this.select();
    this.reset();
  }

  // changed schedules one redraw before the next frame.
  changed() {
    if (this.waiting) return;
    this.waiting = true;
    requestAnimationFrame(() => {
      this.waiting = false;
      for (const f of this.listeners) f();
    });
  }

  // zoom shows a time range, clamped to a minimum width and to the duration of the run.
  zoom(from, to) {
    const end = this.run.end;
    const width = Math.min(Math.max(to - from, Math.min(200, end)), end);
    const middle = (from + to) / 2;
    this.from = Math.min(Math.max(middle - width / 2, 0), end - width);
    this.to = this.from + width;
    this.start = this.position(this.from);
    this.length = this.position(this.to) - this.start;
    this.changed();
  }

  // position returns the place of a time on the axis, on which the folds of axis.go take less space.
  position(t) {
    let place = t;
    for (const f of this.run.folds) {
      if (t > f.from) place -= (Math.min(t, f.to) - f.from) * (1 - f.width / (f.to - f.from));
    }
    return place;
  }

  // timeAt returns the time at a share of the visible axis: 0 is its left end, and 1 its right end.
  timeAt(share) {
    let t = this.start + share * this.length;
    for (const f of this.run.folds) {
      if (t > f.from) t += Math.min(t - f.from, f.width) * ((f.to - f.from) / f.width - 1);
    }
    return t;
  }

  // shareOf is the inverse of timeAt.
  shareOf(t) { return (this.position(t) - this.start) / this.length; }

  // by zooms by a factor around the given time.
  by(factor, around = this.timeAt(.5)) {
    const share = this.shareOf(around);
    this.zoom(this.timeAt(share - share * factor), this.timeAt(share + (1 - share) * factor));
  }

  pan(share) {
    const shift = Math.min(Math.max(share, this.shareOf(0)), this.shareOf(this.run.end) - 1);
    this.zoom(this.timeAt(shift), this.timeAt(1 + shift));
  }

  // reset shows the workload and the violations. Zooming out shows the rest of the run.
  reset() { this.zoom(...this.run.opening); }

  set(name, value) {
    this.filter[name] = value;
    this.mark = null;
    this.select();
    this.changed();
  }

  // show selects a violation: its key and operations, or its region, and the time around it.
  show(mark) {
    this.filter = {key: mark.key < 0 ? '' : this.run.Ops.keys[mark.key], client: '', region: this.run.regions?.[mark.region] ?? '', kind: '', outcome: ''};
    this.mark = mark;
    this.select();
    const margin = Math.max((mark.to - mark.from) * .6, mark.ops.length > 0 ? 2000 : 50000);
    this.zoom(mark.from - margin, mark.to + margin);
  }

  hover(t) { for (const f of this.hoverers) f(t); }

  // region returns the index of the selected region, or -1 for all regions.
  get region() { return this.filter.region === '' ? -1 : this.run.regions.indexOf(this.filter.region); }

  // keyMatches reports for each key whether it contains text, or is a scan range that covers it.
  keyMatches(text) {
    return this.run.Ops.keys.map((k) => {
      if (this.mark ? k === text : k.includes(text)) return true;
      const range = /^\[(.*), (.*)\)$/.exec(k);
      return range !== null && range[1] <= text && (range[2] === '' || text < range[2]);
    });
  }

  // select finds the operations that match the filters.
  select() {
    const ops = this.run.Ops, f = this.filter;
    const keys = f.key === '' ? null : this.keyMatches(f.key);
    const client = f.client === '' ? -1 : ops.clients.indexOf(+f.client);
    const outcome = f.outcome === '' ? -1 : ops.outcomes.indexOf(f.outcome);
    const region = this.region, kind = ops.kinds.indexOf(f.kind);
    const chosen = new Uint32Array(ops.n);
    let n = 0;
    for (let i = 0; i < ops.n; i++) {
      if (keys !== null && !keys[ops.key[i]]) continue;
      if (client >= 0 && ops.client[i] !== client) continue;
      if (region >= 0 && ops.region[i] !== region) continue;
      if (kind >= 0 && ops.kind[i] !== kind) continue;
      if (outcome >= 0 && ops.outcome[i] !== outcome) continue;
      chosen[n++] = i;
    }
    this.chosen = chosen.subarray(0, n);
    // latest is the running maximum of the end times, for a binary search in visible.
    this.latest = new Float64Array(n);
    for (let k = 0, m = 0; k < n; k++) this.latest[k] = m = Math.max(m, ops.end[chosen[k]]);
  }

  // visible calls f with each matching operation in the time range, in order.
  visible(f) {
    const ops = this.run.Ops;
    let low = 0, high = this.chosen.length;
    while (low < high) {
      const mid = (low + high) >> 1;
      if (this.latest[mid] < this.from) low = mid + 1; else high = mid;
    }
    for (; low < this.chosen.length; low++) {
      const i = this.chosen[low];
      if (ops.at[i] > this.to) break;
      if (ops.end[i] >= this.from) f(i);
    }
  }
}
