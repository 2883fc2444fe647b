// The uPlot charts: latency percentiles over a heat map of operations, and throughput.

// slices divides the time range into buckets and counts the matching operations by return time.
function slices(view, n) {
  const ops = view.run.Ops, width = (view.to - view.from) / n;
  const at = Array.from({length: n}, (_, i) => view.from + (i + .5) * width);
  // There is one row per kind of successful operation, one for failures and one for unknown outcomes.
  const counts = [...ops.used, 'failed', 'unknown'].map(() => new Float64Array(n));
  const took = Array.from({length: n}, () => []);
  view.visible((i) => {
    const s = Math.floor((ops.end[i] - view.from) / width);
    if (s < 0 || s >= n) return;
    const ok = ops.outcome[i] === ops.isOk;
    counts.at(ok ? ops.used.indexOf(ops.kind[i]) : ops.outcome[i] === ops.isFailed ? -2 : -1)[s] += ops.weightOf(i);
    if (ok) took[s].push(ops.took[i]);
  });
  for (const t of took) t.sort((a, b) => a - b);
  const percentile = (p) => took.map((t) => t.length ? Math.max(t[Math.min(Math.floor(p * t.length), t.length - 1)], 1) : null);
  const sums = new Float64Array(n), stacked = counts.map((a) => Array.from(a, (v, i) => sums[i] += v / width * 1e6));
  return {at, stacked, p50: percentile(.5), p99: percentile(.99)};
}

function chart(view, box, {height, series, y, under, splits, words}) {
  const axis = {stroke: () => color('soft'), grid: {stroke: () => color('line'), width: 1}, ticks: {show: false}, font: '11.5px system-ui, sans-serif'};
  const plot = new uPlot({
    width: Math.max(box.clientWidth, 200), height, legend: {show: false}, padding: [8, RIGHT, 0, 0],
    scales: {x: {time: false, range: () => [view.from, view.to]}, y},
    axes: [
      {...axis, size: 26, space: 90, incrs: increments(), values: (_, ts) => ts.map((t) => seconds(t, ts.length > 1 ? ts[1] - ts[0] : 1e6))},
      {...axis, size: () => gutter(), gap: 8, splits, filter: (_, vs) => vs, values: words, space: 28},
    ],
    series: [{}, ...series],
    cursor: {points: {show: false}, y: false, drag: {x: true, y: false, setScale: false}},
    hooks: {
      drawClear: [(u) => { bands(view, u); under(u); }],
      setSelect: [(u) => {
        if (u.select.width < 5) return;
        const from = u.posToVal(u.select.left, 'x'), to = u.posToVal(u.select.left + u.select.width, 'x');
        u.setSelect({left: 0, top: 0, width: 0, height: 0}, false);
        view.zoom(from, to);
      }],
    },
  }, [[0], ...series.map(() => [null])], box);
  plot.over.addEventListener('pointermove', (e) => {
    view.hover(plot.posToVal(e.clientX - plot.over.getBoundingClientRect().left, 'x'));
  });
  plot.over.addEventListener('pointerleave', () => view.hover(null));
  plot.over.addEventListener('dblclick', () => view.reset());
  view.hoverers.push((t) => plot.setCursor(t === null ? {left: -10, top: -10} : {left: plot.valToPos(t, 'x'), top: 0}, false));
  return plot;
}

const increments = () => [1, 2, 5].flatMap((n) => Array.from({length: 12}, (_, p) => n * 10 ** p)).sort((a, b) => a - b);

// decades returns the ticks of a logarithmic axis: powers of ten, and 2 and 5 times each if they fit.
function decades(_, __, low, high) {
  const marks = (factors) => Array.from({length: 10}, (_, p) => factors.map((f) => f * 10 ** p)).flat().filter((v) => v >= low && v <= high);
  const fine = marks([1, 2, 5]);
  return fine.length <= 7 ? fine : marks([1]);
}

// bands shades the intervals with an active fault, and marks the violations.
function bands(view, u) {
  const {left, top, width, height} = u.bbox, g = u.ctx;
  const x = (t) => Math.min(Math.max(u.valToPos(t, 'x', true), left), left + width);
  g.save();
  g.globalAlpha = .07;
  g.fillStyle = color('bad');
  for (const f of view.run.faults) {
    if (f.took_effect && f.to > view.from && f.from < view.to) g.fillRect(x(f.from), top, Math.max(x(f.to) - x(f.from), 1), height);
  }
  g.globalAlpha = 1;
  for (const m of view.run.marks) {
    if (m.to >= view.from && m.to <= view.to) g.fillRect(x(m.to), top, 1, height);
  }
  g.restore();
}

// raster draws a heat map of the operations, in which darker cells hold more operations.
function raster(view, u) {
  const ops = view.run.Ops, g = u.ctx, {left, top, width, height} = u.bbox;
  let n = 0;
  view.visible(() => { n++; });
  const cell = (n < 1000 ? 4 : 2) * (devicePixelRatio || 1), columns = Math.ceil(width / cell), rows = Math.ceil(height / cell);
  const hits = STYLES.map(() => new Uint16Array(columns * rows));
  const span = view.to - view.from, low = Math.log(u.scales.y.min), high = Math.log(u.scales.y.max);
  view.visible((i) => {
    if (ops.took[i] < 0) return;
    const c = Math.floor((ops.end[i] - view.from) / span * columns);
    const r = Math.floor((high - Math.log(Math.max(ops.took[i], 1))) / (high - low) * rows);
    if (c >= 0 && c < columns && r >= 0 && r < rows) hits[ops.style[i]][r * columns + c]++;
  });
  g.save();
  [1, 0, 2, 3].forEach((style) => {
    g.fillStyle = color(STYLES[style]);
    const cells = hits[style], size = style > 1 ? Math.max(cell, 3) : cell;
    for (let k = 0; k < cells.length; k++) {
      if (cells[k] === 0) continue;
      g.globalAlpha = style > 1 ? 1 : Math.min(.45 + .12 * cells[k], 1);
      g.fillRect(left + (k % columns) * cell, top + Math.floor(k / columns) * cell, size, size);
    }
  });
  g.restore();
}

function charts(view) {
  const latencyBox = document.getElementById('plot-latency'), rateBox = document.getElementById('plot-throughput');
  const line = (name, width) => ({stroke: () => color(name), width, points: {show: false}, spanGaps: false});
  const steps = uPlot.paths.stepped({align: 1});
  const area = (name) => ({stroke: () => color(name), fill: () => color(name), width: 0, points: {show: false}, paths: steps});
  // Avoid the colors that resemble those of failed and unknown operations.
  const ops = view.run.Ops, hues = ['c0', 'c2', 'c5', 'c4', 'c6', 'c8'];
  const layers = [...ops.used.map((k, i) => [hues[i % hues.length], ops.kinds[k] + ' ok']), ['failed', 'failed'], ['unknown', 'unknown']];
  document.getElementById('rates').append(...layers.map(([hue, text]) => key(hue, text)));
  let limits = [100, 1e6];
  const latency = chart(view, latencyBox, {
    height: 220, series: [line('p99', 1.3), line('p50', 1.8)], under: (u) => raster(view, u),
    y: {distr: 3, log: 10, range: () => limits}, splits: decades,
    words: (_, vs) => vs.map(formatDuration),
  });
  const rate = chart(view, rateBox, {
    height: 150, series: layers.map(([hue]) => area(hue)).reverse(), under: () => {},
    y: {range: (_, __, max) => [0, Math.max(max * 1.05, 1)]},
    words: (_, vs) => vs.map((v) => v === 0 ? '0' : (v >= 1000 ? +(v / 1000).toFixed(1) + ' k' : v) + '/s'),
  });
  view.listeners.push(() => {
    const s = slices(view, Math.max(20, Math.floor(latencyBox.clientWidth / 6)));
    let low = Infinity, high = 1;
    view.visible((i) => {
      if (ops.took[i] < 0) return;
      low = Math.min(low, Math.max(ops.took[i], 1));
      high = Math.max(high, ops.took[i]);
    });
    limits = low === Infinity ? [100, 1e6] : [low / 1.3, Math.max(high, low * 3) * 1.3];
    for (const [plot, box] of [[latency, latencyBox], [rate, rateBox]]) {
      if (plot.width !== box.clientWidth) plot.setSize({width: box.clientWidth, height: plot.height});
    }
    latency.setData([s.at, s.p99, s.p50]);
    const width = s.at[1] - s.at[0], edges = s.at.map((t) => t - width / 2);
    rate.setData([edges, ...s.stacked.reverse()]);
  });
}
