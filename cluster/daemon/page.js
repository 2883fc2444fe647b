'use strict';
// The maximum number of regions in the replica map and in the region table.
const cellsMax = 2000, rowsMax = 50;
let view = null, heat = {samples: []};

const $ = (id) => document.getElementById(id);
const make = (tag, text = '', more = {}) => Object.assign(document.createElement(tag), {textContent: text}, more);
const color = (name) => getComputedStyle(document.body).getPropertyValue('--' + name);
const clock = (time) => new Date(time).toTimeString().slice(0, 8);
const store = (id) => make('span', 's' + id, {className: 'store c' + (id - 1) % 9});

function bytes(n) {
  for (const unit of ['B', 'KiB', 'MiB', 'GiB', 'TiB']) {
    if (n < 1024 || unit === 'TiB') return (n < 10 && unit !== 'B' ? n.toFixed(1) : Math.round(n)) + ' ' + unit;
    n /= 1024;
  }
}

// key formats a binary key, escaping unprintable bytes as \xNN.
const key = (raw, none) => !raw ? none : '"' + raw.replace(/[^ -~]/g, (c) => '\\x' + c.charCodeAt(0).toString(16).padStart(2, '0')) + '"';
const range = (start, end) => `[${key(start, 'start')}, ${key(end, 'end')})`;

// fill sets the rows of a table. It replaces only the cells that have changed, so that open menus
// and buttons under the pointer are preserved. A cell is a string or a list of nodes.
function fill(body, rows, wrapped) {
  while (body.rows.length > rows.length) body.deleteRow(-1);
  rows.forEach((cells, i) => {
    const tr = body.rows[i] ?? body.insertRow();
    cells.forEach((content, k) => {
      const td = make('td', '', {className: wrapped.includes(k) ? 'wrap' : ''});
      td.append(...[content].flat());
      if (!tr.cells[k]) tr.append(td);
      else if (!td.isEqualNode(tr.cells[k])) tr.cells[k].replaceWith(td);
    });
  });
}

// order starts an operator through PD's HTTP API and shows the response.
async function order(request) {
  let text, refused = true;
  try {
    const r = await fetch('pd/api/v1/operators', {method: 'POST', body: JSON.stringify(request), signal: AbortSignal.timeout(15000)});
    refused = !r.ok;
    text = (r.ok ? 'Started: ' : 'Refused: ') + (await r.text()).trim().replace(/^"|"$/g, '');
  } catch (e) {
    text = 'No response, but the operator may have started: ' + e.message;
  }
  Object.assign($('answer'), {textContent: text, hidden: false}).classList.toggle('warn', refused);
}

// actions returns the buttons of a region. Their titles include the region ID, so that fill never
// keeps the buttons of another region.
function actions(r) {
  const start = (name, more) => order({name, region_id: r.id, ...more});
  const all = r.voters.filter((id) => id !== r.leader).sort((a, b) => a - b).map((id) => make('button', '→ s' + id,
    {title: `transfer the leader of region ${r.id} to store ${id}`, onclick: () => start('transfer-leader', {to_store_id: id})}));
  all.push(make('button', 'split', {title: `split region ${r.id} in half`, onclick: () => start('split-region')}));
  const free = view.stores.filter((s) => s.alive && !r.voters.includes(s.id) && !r.learners.includes(s.id));
  if (free.length === 0) return all;
  const menu = make('select', '', {title: `move a replica of region ${r.id}`});
  menu.append(new Option('move…', ''), ...r.voters.flatMap((from) => free.map((to) => new Option(`s${from} → s${to.id}`, [from, to.id]))));
  menu.onchange = () => {
    const [from, to] = menu.value.split(',').map(Number);
    menu.value = '';
    start('transfer-peer', {from_store_id: from, to_store_id: to});
  };
  return [...all, menu];
}

function drawRegions() {
  const by = $('order').value, id = $('find').value.trim();
  const found = view.regions.filter((r) => id === '' || String(r.id) === id);
  if (by) found.sort((a, b) => b[by] - a[by]);
  fill($('regions'), found.slice(0, rowsMax).map((r) => [
    r.id, range(atob(r.start ?? ''), atob(r.end ?? '')), r.leader ? store(r.leader) : 'none',
    [...r.voters.map((s) => 's' + s), ...r.learners.map((s) => `(s${s})`)].join(' '),
    bytes(r.size), bytes(r.read_bytes), bytes(r.write_bytes), actions(r),
  ]), [1, 7]);
  $('more').textContent = found.length > rowsMax ? `${rowsMax} of ${found.length} regions` : '';
}

function drawView() {
  $('summary').textContent = `${view.regions.length} regions on ${view.stores.length} stores; PD leader: ${view.leader}`;
  $('map').replaceChildren(...view.stores.map((s) => {
    const row = make('div', '', {className: 'row'});
    row.append(make('b', 'store ' + s.id), ...view.regions.slice(0, cellsMax).map((r) => {
      const is = r.down.includes(s.id) ? 'down' : r.pending.includes(s.id) ? 'pending' : r.leader === s.id ? 'leader' :
        r.voters.includes(s.id) ? 'replica' : r.learners.includes(s.id) ? 'learner' : '';
      return make('span', '', {className: 'cell ' + is, title: 'region ' + r.id, onpointerdown: () => { $('find').value = r.id; drawRegions(); }});
    }));
    return row;
  }));
  if (view.regions.length > cellsMax) $('map').append(make('p', `the first ${cellsMax} regions`, {className: 'more'}));
  drawRegions();
  fill($('operators'), [...view.operators, ...view.ended].map((o) => [
    clock(o.began), o.ended ? ((new Date(o.ended) - new Date(o.began)) / 1000).toFixed(1) + ' s' : '',
    o.region, o.kind, o.steps, o.reason, o.outcome ?? 'running',
  ]), [4, 5, 6]);
  fill($('stores'), view.stores.map((s) => [store(s.id), s.state, s.leaders, s.replicas, bytes(s.size), bytes(s.available), bytes(s.capacity), s.clients]), []);
}

// drawHeat draws one column per sample. Every range boundary that has existed starts a row, so
// splits appear as forks.
function drawHeat() {
  const canvas = $('heat'), g = canvas.getContext('2d'), metric = $('metric').value, ratio = devicePixelRatio;
  const left = Math.min(130, canvas.clientWidth / 3), width = canvas.clientWidth - left, height = canvas.clientHeight - 20;
  Object.assign(canvas, {width: canvas.clientWidth * ratio, height: canvas.clientHeight * ratio});
  g.scale(ratio, ratio);
  const columns = heat.samples.map((s) => s.ranges.map((r) => ({start: atob(r.start), load: r[metric]})));
  const boundaries = [...new Set(columns.flat().map((r) => r.start))].sort(), rows = new Map(boundaries.map((b, i) => [b, i]));
  const most = columns.flat().reduce((m, r) => Math.max(m, r.load), 0), rate = (n) => (metric.endsWith('bytes') ? bytes(n) : n + ' keys') + '/s';
  const x = (i) => Math.round(left + i / columns.length * width);
  const y = (r) => Math.round(r ? rows.get(r.start) / boundaries.length * height : height);
  const legend = columns.length ? `The strongest color is ${rate(most)}. Hover over a range to see its load.` : 'PD’s leader takes a sample every 10 s.';
  $('spot').textContent = legend;
  g.fillStyle = color('track');
  g.fillRect(left, 0, width, height);
  g.fillStyle = color('write');
  columns.forEach((ranges, i) => ranges.forEach((r, k) => {
    g.globalAlpha = Math.sqrt(r.load / Math.max(most, 1));
    g.fillRect(x(i), y(r), x(i + 1) - x(i), y(ranges[k + 1]) - y(r));
  }));
  Object.assign(g, {globalAlpha: 1, fillStyle: color('soft'), font: '11px ' + color('mono'), textBaseline: 'top'});
  const chars = Math.floor(left / 7) - 1, tail = (s) => s.length > chars ? '…' + s.slice(1 - chars) : s;
  const every = (n, slots) => (_, i) => i % Math.ceil(n / slots) === 0;
  for (const start of boundaries.filter(every(boundaries.length, height / 18))) g.fillText(tail(key(start, 'start')), 0, y({start}));
  for (const i of [...columns.keys()].filter(every(columns.length, width / 90))) {
    if (x(i) + 56 < left + width) g.fillText(clock(heat.samples[i].at), x(i), height + 6);
  }
  canvas.onpointerleave = () => { $('spot').textContent = legend; };
  canvas.onpointermove = (e) => {
    const i = Math.floor((e.offsetX - left) / width * columns.length), k = columns[i]?.findLastIndex((r) => y(r) <= e.offsetY) ?? -1;
    if (k >= 0) $('spot').textContent = `${clock(heat.samples[i].at)} ${range(columns[i][k].start, columns[i][k + 1]?.start)}: ${rate(columns[i][k].load)}`;
  };
}

// poll fetches a JSON document repeatedly, waiting pause milliseconds between requests.
const errors = {};
async function poll(path, pause, show) {
  try {
    const r = await fetch(path, {signal: AbortSignal.timeout(15000)});
    if (!r.ok) throw new Error(await r.text());
    show(await r.json());
    delete errors[path];
  } catch (e) {
    errors[path] = e.message;
  }
  const [first] = Object.values(errors);
  $('error').textContent = first ? 'This page is out of date: ' + first : '';
  setTimeout(poll, pause, path, pause, show);
}

$('find').oninput = $('order').onchange = () => view && drawRegions();
$('metric').onchange = onresize = matchMedia('(prefers-color-scheme: dark)').onchange = drawHeat;
$('answer').onclick = () => { $('answer').hidden = true; };
poll('cluster.json', 1000, (v) => { view = v; drawView(); });
poll('heat.json', 5000, (h) => { heat = h; drawHeat(); });
poll('doctor.json', 3000, (found) => {
  $('doctor').replaceChildren(...found.map((text) => make('li', text, {className: 'warn'})));
  if (found.length === 0) $('doctor').append(make('li', 'No problems found.'));
});
