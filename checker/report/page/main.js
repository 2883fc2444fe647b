// Initializes the page.

const $ = (id) => document.getElementById(id);

function copyButtons() {
  for (const button of document.querySelectorAll('.copy')) {
    button.hidden = false;
    const label = button.textContent;
    button.addEventListener('click', async () => {
      const code = button.parentNode.querySelector('code');
      try {
        await navigator.clipboard.writeText(code.textContent);
        button.textContent = 'Copied';
      } catch {
        // Without clipboard permission, select the text so that the user can copy it.
        code.closest('details')?.setAttribute('open', '');
        getSelection().selectAllChildren(code);
        button.textContent = document.execCommand('copy') ? 'Copied' : 'Selected';
      }
      setTimeout(() => { button.textContent = label; }, 1500);
    });
  }
}

// overview draws a miniature of the whole run, with the selected time range highlighted.
function overview(view) {
  const canvas = $('overview'), g = canvas.getContext('2d'), ops = view.run.Ops;
  const end = view.run.end;
  const paint = () => {
    const ratio = devicePixelRatio || 1, width = canvas.clientWidth, height = canvas.clientHeight;
    canvas.width = width * ratio;
    canvas.height = height * ratio;
    g.setTransform(ratio, 0, 0, ratio, 0, 0);
    g.fillStyle = color('track');
    g.fillRect(0, 0, width, height);
    const counts = new Float64Array(Math.ceil(width / 2));
    for (const i of view.chosen) counts[Math.min(Math.floor(ops.end[i] / end * counts.length), counts.length - 1)] += ops.weightOf(i);
    const most = Math.max(...counts, 1);
    g.fillStyle = color('read');
    counts.forEach((c, i) => { const h = c / most * (height - 8); g.fillRect(i * 2, height - h, 1.5, h); });
    g.fillStyle = color('soft');
    for (const f of view.run.faults) g.fillRect(f.from / end * width, 0, Math.max((f.to - f.from) / end * width, 1.5), 3);
    g.fillStyle = color('bad');
    for (const m of view.run.marks) g.fillRect(m.to / end * width - .5, 0, 2, height);
    const a = view.from / end * width, b = view.to / end * width;
    g.fillStyle = color('bg');
    g.globalAlpha = .68;
    g.fillRect(0, 0, a, height);
    g.fillRect(b, 0, width - b, height);
    g.globalAlpha = 1;
    g.strokeStyle = color('accent');
    g.lineWidth = 1.5;
    g.strokeRect(Math.max(a, .75), .75, Math.max(Math.min(b, width - .75) - Math.max(a, .75), 2), height - 1.5);
    canvas.setAttribute('aria-valuemax', Math.round(end / 1e6));
    canvas.setAttribute('aria-valuenow', Math.round(view.from / 1e6));
    canvas.setAttribute('aria-valuetext', $('stretch').textContent);
  };
  view.listeners.push(paint);

  let began = null;
  const at = (e) => {
    const box = canvas.getBoundingClientRect();
    return Math.min(Math.max((e.clientX - box.left) / box.width, 0), 1) * end;
  };
  canvas.addEventListener('pointerdown', (e) => { began = at(e); canvas.setPointerCapture(e.pointerId); });
  canvas.addEventListener('pointermove', (e) => {
    if (began !== null && Math.abs(at(e) - began) > end / 200) view.zoom(Math.min(began, at(e)), Math.max(began, at(e)));
  });
  canvas.addEventListener('pointerup', (e) => {
    // A click moves the time range to that point.
    if (began !== null && Math.abs(at(e) - began) <= end / 200) {
      const half = (view.to - view.from) / 2;
      view.zoom(Math.max(at(e) - half, 0), Math.max(at(e) - half, 0) + 2 * half);
    }
    began = null;
  });
  canvas.addEventListener('pointercancel', () => { began = null; });
  canvas.addEventListener('dblclick', () => view.reset());
  canvas.addEventListener('keydown', (e) => keys(view, e));
}

function tools(view) {
  const {run} = view, ops = run.Ops;
  const inputs = ['key', 'client', 'region', 'kind', 'outcome'];
  for (const name of inputs) $(name).parentNode.hidden = name === 'region' ? !(run.regions?.length > 0) : ops.n === 0;
  $('kind').append(...ops.used.map((k) => new Option(ops.kinds[k])));
  const show = (mark) => {
    view.show(mark);
    for (const name of inputs) $(name).value = view.filter[name];
  };
  for (const k of ops.keys.slice(0, 500)) {
    const option = document.createElement('option');
    option.value = k;
    $('keys').append(option);
  }
  for (const name of inputs) $(name).addEventListener('input', () => view.set(name, $(name).value));
  $('in').addEventListener('click', () => view.by(.5));
  $('out').addEventListener('click', () => view.by(2));
  $('fit').addEventListener('click', () => {
    for (const name of inputs) { $(name).value = ''; view.set(name, ''); }
    view.reset();
  });
  for (const button of document.querySelectorAll('.show')) {
    button.hidden = false;
    button.addEventListener('click', () => {
      show(run.marks[+button.dataset.mark]);
      $('plots').open = true;
      $('bar').scrollIntoView({block: 'start'});
    });
  }
  const first = document.querySelector('.first .show');
  if (first) show(run.marks[+first.dataset.mark]);
  const grouped = (n) => n.toString().replace(/\B(?=(\d{3})+$)/g, '\u202f');
  view.listeners.unshift(() => {
    let n = 0;
    view.visible((i) => { n += ops.weightOf(i); });
    const step = (view.to - view.from) / 1000;
    $('stretch').textContent = `${seconds(view.from, step)} to ${seconds(view.to, step)}`;
    if (view.mark?.ops.length > 0) { $('shown').textContent = `${view.mark.ops.length} operations of the counterexample, among ${n} on ${view.filter.key || 'all keys'}`; return; }
    $('shown').textContent = ops.all ? `${ops.weight > 1 ? 'about ' : ''}${grouped(Math.min(n, ops.all))} of ${grouped(ops.all)} operations` : '';
  });
}

async function start() {
  copyButtons();
  const packed = $('packed');
  if (!packed) return;
  const run = await unpack(packed.textContent);
  $('time').hidden = false;
  const view = new View(run);
  tools(view);
  overview(view);
  const panels = [
    ['leaders', leadersPanel, run.leaders.region.length],
    ['changes', changesPanel, run.changes.length],
    ['faults', faultsPanel, run.faults.length],
    ['throughput', throughputPanel, run.Ops.n],
    ['latency', latencyPanel, run.Ops.n],
    ['axis', axisPanel, 1],
    ['clients', clientsPanel, run.Ops.n],
    ['nodes', nodesPanel, run.lanes.length],
    ['operators', operatorsPanel, run.operators.length],
  ];
  // The empty panels go first, because the last of the others gets the axis.
  for (const [id, , items] of panels) if (items === 0) $('panel-' + id)?.remove();
  for (const [id, make, items] of panels) if (items > 0) make(view, $('panel-' + id).querySelector('canvas'));
  $('summary').hidden = !$('summary').querySelector('.panel');
  $('folds').hidden = run.folds.length === 0;
  if (run.logs.at.length > 0) logsSection(view);
  let width = 0;
  new ResizeObserver(() => {
    if (width === innerWidth) return;
    width = innerWidth;
    view.changed();
  }).observe(document.body);
  // A canvas has no width while its section is closed.
  $('time').addEventListener('toggle', () => view.changed(), {capture: true});
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => { palette = {}; view.changed(); });
  // Record the time of the first draw, for performance measurements.
  view.listeners.push(() => { performance.mark('drawn'); view.listeners.pop(); });
  view.changed();
}

start().catch((err) => {
  // The rest of the page works without the timeline, but the error must be visible.
  const words = document.createElement('p');
  words.className = 'card';
  words.textContent = 'The timeline cannot be drawn: ' + err;
  $('time').replaceWith(words);
  throw err;
});
