// The panels that draw intervals in lanes: faults, changes, nodes, client operations and PD's operators.

// lanesOf assigns items to lanes by kind. Overlapping items share the height of their lane.
function lanesOf(things, kind) {
  const names = [...new Set(things.map(kind))];
  const rows = names.map((name) => {
    const mine = things.filter((f) => kind(f) === name).sort((a, b) => a.from - b.from);
    const busy = []; // the end of the last item in each row of the lane
    const placed = mine.map((f) => {
      let strand = busy.findIndex((to) => to <= f.from);
      if (strand < 0) strand = busy.length < 6 ? busy.length : busy.indexOf(Math.min(...busy));
      busy[strand] = Math.max(busy[strand] ?? 0, f.to);
      return {thing: f, strand};
    });
    return {name, placed, strands: Math.max(busy.length, 1)};
  });
  return rows;
}

// lanesPanel creates a panel of lanes. paint(panel, thing, x, y, w, h) draws one item.
function lanesPanel(view, canvas, rows, {paint, words}) {
  const LANE = 20;
  const where = (panel, row, r, p) => {
    const h = (LANE - 4) / row.strands, y = r * LANE + 2 + p.strand * h;
    const x = panel.x(p.thing.from);
    return {x, y, w: Math.max(panel.x(p.thing.to) - x, 3), h: Math.max(h - (row.strands > 1 ? 1 : 0), 1.5)};
  };
  const panel = new Panel(view, canvas, {
    height: () => rows.length * LANE,
    draw: (panel) => {
      rows.forEach((row, r) => {
        panel.g.fillStyle = color('track');
        panel.g.fillRect(panel.left, r * LANE + 2, panel.width, LANE - 4);
        for (const p of row.placed) {
          const b = where(panel, row, r, p);
          if (b.x + b.w < panel.left || b.x > panel.left + panel.width) continue;
          panel.g.globalAlpha = view.region >= 0 && p.thing.region !== undefined && p.thing.region !== view.region ? .15 : 1;
          paint(panel, p.thing, b, r);
        }
        panel.g.globalAlpha = 1;
      });
    },
    hit: (panel, x, y) => {
      const r = Math.floor(y / LANE);
      const row = rows[r];
      if (!row) return null;
      const found = row.placed.findLast((p) => {
        const b = where(panel, row, r, p);
        return x >= b.x - 2 && x <= b.x + b.w + 2 && y >= b.y && y <= b.y + b.h + 1;
      });
      return found ? words(found.thing) : null;
    },
  });
  panel.labels = () => rows.forEach((row, r) => panel.label(row.name, r * LANE + LANE / 2));
  return panel;
}

// stripsPanel creates a panel with a thin strip for each kind of item, in the order of their first items.
function stripsPanel(view, canvas, items, {hue, words}) {
  const kinds = [...new Set(items.map((item) => item.kind))];
  const ITEMS_NAMED_MAX = 4, strip = view.run.Ops.n > 0 ? 12 : 24;
  const panel = new Panel(view, canvas, {
    height: () => kinds.length * strip + 1,
    draw: ({g, left, width}) => {
      g.fillStyle = color('track');
      kinds.forEach((_, row) => g.fillRect(left, row * strip + 2, width, strip - 3));
      g.fillStyle = color(hue);
      for (const item of items) {
        const {x, w} = panel.extent(item, 2);
        g.globalAlpha = view.region >= 0 && item.region !== undefined && item.region !== view.region ? .12 : .62;
        g.fillRect(x, kinds.indexOf(item.kind) * strip + 2, w, strip - 3);
      }
      g.globalAlpha = 1;
    },
    hit: (_, x, y) => {
      const kind = kinds[Math.floor(y / strip)], from = panel.time(x - 4), to = panel.time(x + 2);
      const found = items.filter((item) => item.kind === kind && item.from <= to && item.to >= from);
      const more = found.splice(ITEMS_NAMED_MAX).length;
      return found.map(words).join('\n\n') + (more > 0 ? `\n\nand ${more} more` : '');
    },
  });
  panel.labels = () => kinds.forEach((kind, row) => panel.label(kind, (row + .5) * strip + 1));
  return panel;
}

function faultsPanel(view, canvas) {
  return stripsPanel(view, canvas, view.run.faults, {
    hue: 'bad',
    words: (f) => [f.name, f.evidence, `${seconds(f.from)} to ${seconds(f.to)}`].filter(Boolean).join('\n'),
  });
}

function changesPanel(view, canvas) {
  const items = view.run.changes.map((c) => ({...c, from: c.at, to: c.at}));
  return stripsPanel(view, canvas, items, {hue: 'ink', words: (c) => `${c.text}\nat ${seconds(c.at)}`});
}

// axisPanel has only the axis, which stays in view while the plots below it scroll.
function axisPanel(view, canvas) {
  return new Panel(view, canvas, {height: () => 0, draw: () => {}, hit: () => null});
}

const hueOf = (i) => color('c' + i % 9);

// inkOn returns black or white, whichever is legible on the background color #rrggbb.
function inkOn(hue) {
  const [r, g, b] = [1, 3, 5].map((at) => parseInt(hue.slice(at, at + 2), 16));
  return .3 * r + .59 * g + .11 * b > 125 ? '#000' : '#fff';
}

// NODE_STYLES has the strip of a node's lane and the color for each style of item.
const NODE_STYLES = {
  leader: {strip: 0, hue: 'ok'},
  fault: {strip: 1, hue: 'unknown'},
  idle: {strip: 1, hue: 'unknown', outline: true},
  removed: {strip: 1, hue: 'unknown', dimmed: true},
  step: {strip: 1, hue: 'read'},
  stage: {strip: 1, hue: 'soft', dimmed: true},
  action: {strip: 2, hue: 'ink'},
  request: {strip: 2, hue: 'write', numbered: true},
  wrong: {strip: 2, hue: 'bad', numbered: true},
};

// layOutNodes returns the position of each lane and of each visible item. Items of a strip that would
// overlap on the screen get separate rows, except for actions. A lane without visible items is omitted.
function layOutNodes(panel) {
  const ROW = 16, LEADER_ROW = 6, GAP = 6, ROWS_MAX = 6, NUMBER_WIDTH = 20;
  const {view} = panel, lanes = [], boxes = [], right = panel.left + panel.width;
  let y = 0;
  for (const lane of view.run.lanes) {
    const top = y;
    const visible = lane.items.filter((item) => item.to >= view.from && item.from <= view.to);
    if (visible.length === 0) continue;
    visible.sort((a, b) => a.from - b.from);
    [LEADER_ROW, ROW, ROW].forEach((height, strip) => {
      const ends = []; // the right edge of the last item in each row
      for (const item of visible.filter((item) => NODE_STYLES[item.style].strip === strip)) {
        const widthMin = NODE_STYLES[item.style].numbered ? NUMBER_WIDTH : 3;
        const x = Math.min(Math.max(panel.x(item.from), panel.left), right - widthMin);
        const w = Math.max(Math.min(panel.x(item.to), right) - x, widthMin);
        let row = item.style === 'action' ? 0 : ends.findIndex((end) => end <= x);
        if (row < 0) row = Math.min(ends.length, ROWS_MAX - 1);
        ends[row] = Math.max(ends[row] ?? 0, x + w);
        boxes.push({item, x, y: y + row * height, w, h: height - 1});
      }
      y += ends.length * height;
    });
    y = Math.max(y, top + ROW + LEADER_ROW);
    lanes.push({name: lane.name, top, height: y - top});
    y += GAP;
  }
  return {lanes, boxes, height: y};
}

// drawNodeItem draws an item of a node's lane, with its label if that fits.
function drawNodeItem(g, {item, x, y, w, h}) {
  const style = NODE_STYLES[item.style], hue = color(style.hue);
  g.fillStyle = g.strokeStyle = hue;
  g.globalAlpha = style.dimmed ? .22 : 1;
  if (style.outline) g.strokeRect(x + .5, y + .5, w - 1, h - 1);
  else g.fillRect(x, y, w - .5, h);
  g.globalAlpha = 1;
  if (g.measureText(item.label).width + 4 > w) return;
  g.fillStyle = style.dimmed || style.outline ? color('soft') : inkOn(hue);
  g.textAlign = 'left';
  g.fillText(item.label, x + 3, y + h / 2 + .5);
}

function nodesPanel(view, canvas) {
  let layout;
  const panel = new Panel(view, canvas, {
    height: (panel) => {
      layout = layOutNodes(panel);
      return layout.height;
    },
    draw: ({g, left, width}) => {
      g.fillStyle = color('track');
      for (const lane of layout.lanes) g.fillRect(left, lane.top, width, lane.height);
      for (const box of layout.boxes) drawNodeItem(g, box);
    },
    hit: (panel, x, y) => {
      const box = layout.boxes.findLast((b) => x >= b.x - 2 && x <= b.x + b.w + 2 && y >= b.y && y <= b.y + b.h + 1);
      return box ? `${box.item.text}\n${seconds(box.item.from)} to ${seconds(box.item.to)}` : null;
    },
  });
  panel.labels = () => layout.lanes.forEach((lane) => panel.label(lane.name, lane.top + lane.height / 2));
  return panel;
}

function operatorsPanel(view, canvas) {
  return lanesPanel(view, canvas, lanesOf(view.run.operators, (o) => o.kind), {
    paint: ({g}, m, b) => {
      g.fillStyle = m.outcome === 'finished' ? color('ok') : color('unknown');
      g.fillRect(b.x, b.y, b.w, b.h);
    },
    words: (m) => `${m.text}\n${seconds(m.from)} to ${seconds(m.to)}: ${m.outcome || 'in progress'}`,
  });
}

function clientsPanel(view, canvas) {
  const ops = view.run.Ops;
  const lane = () => Math.max(3, Math.min(20, Math.floor(420 / Math.max(ops.clients.length, 1))));
  // Each client has one lane, since its operations do not overlap.
  const panel = new Panel(view, canvas, {
    height: () => ops.clients.length * lane(),
    draw: (panel) => drawOps(panel, lane()),
    hit: (panel, x, y) => {
      const c = Math.floor(y / lane()), t = panel.time(x), near = panel.time(x + 3) - t;
      let best = -1, far = near;
      view.visible((i) => {
        if (ops.client[i] !== c) return;
        const d = t < ops.at[i] ? ops.at[i] - t : t > ops.end[i] ? t - ops.end[i] : 0;
        if (d <= far) { far = d; best = i; }
      });
      return best < 0 ? null : opTooltip(view, best);
    },
  });
  panel.labels = () => {
    const every = Math.ceil(13 / lane());
    ops.clients.forEach((c, i) => { if (i % every === 0) panel.label('c' + c, (i + .5) * lane()); });
  };
  return panel;
}

// drawOps draws the operations of each client. It draws one operation per pixel and color.
function drawOps(panel, lane) {
  const {g, view} = panel, ops = view.run.Ops;
  g.fillStyle = color('track');
  for (let c = 0; c < ops.clients.length; c++) g.fillRect(panel.left, c * lane + 1, panel.width, lane - 2);
  const hues = STYLES.map(color);
  const drawn = STYLES.map(() => new Float64Array(ops.clients.length).fill(-1));
  const open = [];
  const box = (i) => {
    const x = panel.x(ops.at[i]);
    return {x, y: ops.client[i] * lane + 1, w: Math.max(panel.x(ops.end[i]) - x, 1), h: lane - 2};
  };
  view.visible((i) => {
    const b = box(i), style = ops.style[i], lanes = drawn[style], c = ops.client[i];
    if (b.x + b.w <= lanes[c]) return;
    if (style === 3) { open.push(i); return; }
    lanes[c] = Math.ceil(b.x + b.w);
    g.globalAlpha = view.mark && !view.mark.ops.includes(i) ? .3 : 1;
    g.fillStyle = hues[style];
    g.fillRect(b.x, b.y, b.w > 4 ? b.w - 1 : b.w, b.h);
  });
  g.globalAlpha = 1;
  // Draw the most important styles on top.
  for (const i of open) {
    const b = box(i);
    g.fillStyle = hues[3];
    g.fillRect(b.x, b.y, Math.max(b.w, 2.5), b.h);
  }
  g.strokeStyle = color('bad');
  g.lineWidth = 2;
  for (const i of view.mark ? view.mark.ops : ops.marked) {
    const b = box(i);
    g.strokeRect(b.x - 1, b.y, Math.max(b.w, 3) + 2, b.h);
  }
  g.lineWidth = 1;
}

// opTooltip returns the tooltip of an operation.
function opTooltip(view, i) {
  const ops = view.run.Ops;
  const took = ops.took[i] < 0 ? 'open' : formatDuration(ops.took[i]);
  const region = ops.region[i] >= 0 ? `\nregion ${view.run.regions[ops.region[i]]}` : '';
  const marked = ops.marked.has(i) ? '\npart of a counterexample' : '';
  return `c${ops.clients[ops.client[i]]}  ${ops.line(i)}\nat ${seconds(ops.at[i], 1)}, ${took}, ${ops.outcomes[ops.outcome[i]]}${region}${marked}`;
}
