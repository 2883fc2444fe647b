// The charts of throughput and latency, over the shaded faults.

const BUCKET = 5; // the width in pixels over which operations are aggregated

// buckets returns the visible operations for each BUCKET pixels of a panel, by the time of their return.
function buckets(panel) {
  const ops = panel.view.run.Ops, n = Math.ceil(panel.width / BUCKET), w = panel.width / n;
  const all = Array.from({length: n}, (_, i) => {
    const x = panel.left + i * w;
    return {x, w, from: panel.time(x), to: panel.time(x + w), ops: []};
  });
  panel.view.visible((i) => all[Math.floor((panel.x(ops.end[i]) - panel.left) / w)]?.ops.push(i));
  return all;
}

// bucketTooltip returns the tooltip for the bucket at x: its own lines, its time and the active faults.
function bucketTooltip(view, all, x, linesOf) {
  const FAULTS_MAX = 6;
  const b = all.findLast((b) => b.x <= x);
  const faults = view.run.faults.filter((f) => f.from <= b.to && f.to >= b.from).map((f) => 'fault: ' + f.name);
  if (faults.length > FAULTS_MAX) faults.splice(FAULTS_MAX, Infinity, `and ${faults.length - FAULTS_MAX} more`);
  return [`${seconds(b.from)} to ${seconds(b.to)}`, ...linesOf(b), ...faults].join('\n');
}

// shadeFaults shades the periods with a fault. The more families are active, the darker is the shade.
function shadeFaults(panel) {
  const {g} = panel, {faults} = panel.view.run;
  const shade = (some, alpha) => {
    g.beginPath();
    for (const f of some) {
      const {x, w} = panel.extent(f, 1);
      g.rect(x, 0, w, panel.height);
    }
    g.globalAlpha = alpha;
    g.fill();
  };
  g.fillStyle = color('bad');
  shade(faults, .06);
  for (const kind of new Set(faults.map((f) => f.kind))) shade(faults.filter((f) => f.kind === kind), .025);
  g.globalAlpha = 1;
}

// drawScale draws a grid line and a label for each value of the vertical axis.
function drawScale(panel, values, y, format) {
  panel.g.fillStyle = color('line');
  for (const v of values) panel.g.fillRect(panel.left, Math.min(Math.round(y(v)), panel.height - 1), panel.width, 1);
  panel.labels = () => values.forEach((v) => panel.label(format(v), Math.min(Math.max(y(v), 6), panel.height - 6)));
}

const formatRate = (v) => (+v.toPrecision(3)).toLocaleString('en-US') + '/s';

// drawIdle marks the buckets without an operation in progress, so that resting clients do not look like an outage.
function drawIdle(panel, all) {
  const ops = panel.view.run.Ops, busy = new Uint8Array(all.length);
  const bucketAt = (t) => Math.max(Math.floor(panel.view.shareOf(t) * all.length), 0);
  panel.view.visible((i) => busy.fill(1, bucketAt(ops.at[i]), ops.took[i] < 0 ? all.length : bucketAt(ops.end[i]) + 1));
  panel.g.fillStyle = color('soft');
  all.forEach((b, i) => { if (!busy[i]) panel.g.fillRect(Math.round(b.x) + 1, panel.height - 2, 2, 2); });
}

// throughputPanel stacks the rates of the operations by their style.
function throughputPanel(view, canvas) {
  const ops = view.run.Ops;
  let all = [];
  const draw = (panel) => {
    all = buckets(panel);
    for (const b of all) {
      b.rates = STYLES.map(() => 0);
      for (const i of b.ops) b.rates[ops.style[i]] += ops.weightOf(i) / (b.to - b.from) * 1e6;
      b.total = b.rates.reduce((sum, rate) => sum + rate);
    }
    // A few bursts must not flatten the rest. They are cut off, and marked with an arrowhead.
    const totals = all.map((b) => b.total).filter((total) => total > 0).sort((a, b) => a - b);
    const top = totals.length > 0 ? Math.min(totals.at(-1) * 1.05, percentile(totals, .9) * 2) : 1;
    const y = (v) => panel.height * (1 - v / top), step = niceStep(top / 3.5), {g} = panel;
    shadeFaults(panel);
    drawScale(panel, [0, 1, 2, 3].map((n) => n * step).filter((v) => v <= top), y, formatRate);
    for (const b of all) {
      const x = Math.round(b.x), w = Math.round(b.x + b.w) - x;
      let sum = 0;
      b.rates.forEach((rate, style) => {
        sum += rate * Math.min(top / b.total, 1);
        g.fillStyle = color(STYLES[style]);
        g.fillRect(x, y(sum), w, panel.height * rate / Math.max(top, b.total));
      });
      g.fillStyle = color('ink');
      if (b.total > top) g.fill(new Path2D(`M${x + w / 2} 0l4 6h-8z`));
    }
    drawIdle(panel, all);
  };
  const linesOf = (b) => STYLES.flatMap((name, style) => b.rates[style] > 0 ? `${name}: ${formatRate(b.rates[style])}` : []);
  return new Panel(view, canvas, {height: () => 88, draw, hit: (_, x) => bucketTooltip(view, all, x, linesOf)});
}

const percentile = (sorted, p) => sorted[Math.min(Math.floor(p * sorted.length), sorted.length - 1)];

// decades returns the ticks of a logarithmic axis: powers of ten, and 2 and 5 times each if they fit.
function decades(low, high) {
  const ticks = (factors) => Array.from({length: 10}, (_, p) => factors.map((f) => f * 10 ** p)).flat().filter((v) => v >= low && v <= high);
  const fine = ticks([1, 2, 5]);
  return fine.length <= 6 ? fine : ticks([1]);
}

// drawLatencies draws a dot for each of the given operations, at most one for each place and style.
function drawLatencies(panel, returned, y) {
  const {g} = panel, ops = panel.view.run.Ops, size = returned.length < 1000 ? 3 : 2;
  for (const name of ['read', 'write', 'failed', 'unknown']) {
    const drawn = new Set();
    g.fillStyle = color(name);
    g.globalAlpha = name === 'unknown' ? 1 : .7;
    for (const i of returned.filter((i) => STYLES[ops.style[i]] === name)) {
      const left = Math.round(panel.x(ops.end[i]) - size / 2), top = Math.round(y(ops.took[i]) - size / 2);
      const place = left * panel.height + top;
      if (!drawn.has(place)) g.fillRect(left, top, size, size);
      drawn.add(place);
    }
  }
}

// latencyPanel draws the latency of each operation on a logarithmic scale, and the median of the successful ones.
function latencyPanel(view, canvas) {
  const ops = view.run.Ops;
  const sortedLatencies = (some) => Float64Array.from(some, (i) => ops.took[i]).sort();
  let all = [];
  const draw = (panel) => {
    all = buckets(panel);
    const returned = all.flatMap((b) => b.ops).filter((i) => ops.took[i] >= 0);
    // An operation that took no time has no place on the scale, and is drawn at its bottom.
    const took = sortedLatencies(returned).filter((t) => t > 0), least = took[0] ?? 100;
    const low = least / 1.3, high = Math.max(took.at(-1) ?? 1e6, least * 3) * 1.3;
    const y = (v) => panel.height * Math.log(high / Math.max(v, least)) / Math.log(high / low), {g} = panel;
    shadeFaults(panel);
    drawScale(panel, decades(low, high), y, formatDuration);
    drawLatencies(panel, returned, y);
    g.beginPath();
    all.forEach((b, i) => {
      b.took = sortedLatencies(b.ops.filter((op) => ops.outcome[op] === ops.isOk));
      if (b.took.length === 0) return;
      const point = [b.x + b.w / 2, y(percentile(b.took, .5))];
      if (all[i - 1]?.took.length > 0) g.lineTo(...point); else g.moveTo(...point);
    });
    g.strokeStyle = color('p50');
    g.lineJoin = 'round';
    g.stroke();
  };
  const linesOf = ({took}) => took.length === 0 ? ['no successful operation'] :
    [`median ${formatDuration(percentile(took, .5))}, p99 ${formatDuration(percentile(took, .99))}`];
  return new Panel(view, canvas, {height: () => 112, draw, hit: (_, x) => bucketTooltip(view, all, x, linesOf)});
}
