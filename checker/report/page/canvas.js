// The base of all timeline panels: a canvas with a time axis, a cursor, and zooming by mouse, touch
// and keyboard.

const AXIS = 20;  // the height of the time axis
const RIGHT = 10; // the right margin

const gutter = () => innerWidth <= 640 ? 62 : 112;

// color returns a color from the style sheet for the current light or dark theme.
let palette = {};
const color = (name) => palette[name] ??= getComputedStyle(document.documentElement).getPropertyValue('--' + name).trim();

class Panel {
  // draw(panel) paints the panel. hit(panel, x, y) returns the tooltip for a point, or null.
  constructor(view, canvas, {height, draw, hit}) {
    // The panels of a stack share the axis of the last one.
    const axis = !canvas.closest('.stack .panel:not(:last-of-type)');
    Object.assign(this, {view, canvas, heightOf: height, draw, hit, axis});
    this.g = canvas.getContext('2d');
    canvas.tabIndex = 0;
    const box = document.createElement('div');
    box.className = 'stage';
    box.style.position = 'relative';
    canvas.replaceWith(box);
    this.hair = overlay(box, 'hair', {top: 0, bottom: axis ? AXIS + 'px' : 0, width: '1px', background: 'var(--ink)', opacity: .45});
    this.band = overlay(box, 'band', {top: 0, bottom: axis ? AXIS + 'px' : 0, background: 'var(--accent)', opacity: .16});
    box.prepend(canvas);
    view.listeners.push(() => this.paint());
    view.hoverers.push((t) => this.cursor(t));
    this.listen();
  }

  x(t) { return this.left + this.view.shareOf(t) * this.width; }
  time(x) { return this.view.timeAt((x - this.left) / this.width); }

  // extent returns the left edge and the width of an interval, which is at least widthMin.
  extent({from, to}, widthMin) {
    const x = this.x(from);
    return {x, w: Math.max(this.x(to) - x, widthMin)};
  }

  paint() {
    const {canvas, g, view} = this;
    const ratio = devicePixelRatio || 1;
    this.left = gutter();
    this.full = canvas.parentNode.clientWidth;
    this.width = Math.max(this.full - this.left - RIGHT, 20);
    this.height = this.heightOf(this);
    const total = this.height + (this.axis ? AXIS : 0);
    canvas.style.height = total + 'px';
    canvas.width = Math.round(this.full * ratio);
    canvas.height = Math.round(total * ratio);
    g.setTransform(ratio, 0, 0, ratio, 0, 0);
    g.font = '11.5px ' + color('sans');
    g.textBaseline = 'middle';
    this.ticks();
    g.save();
    g.beginPath();
    g.rect(this.left, 0, this.width, this.height);
    g.clip();
    this.draw(this);
    this.drawFolds();
    for (const m of view.run.marks) {
      if (m.to < view.from || m.from > view.to) continue;
      g.fillStyle = color('bad');
      g.fillRect(this.x(m.to), 0, 1, this.height);
    }
    g.restore();
    if (this.labels) this.labels();
  }

  // folds returns the visible parts of the folds. A range within a single fold has only one scale, and so none.
  folds() {
    const {from, to, run} = this.view;
    return run.folds.filter((f) => f.to > from && f.from < to && (f.from > from || f.to < to))
      .map((f) => ({from: Math.max(f.from, from), to: Math.min(f.to, to)}));
  }

  // drawFolds fades the folds, and marks their edges.
  drawFolds() {
    const {g} = this;
    for (const fold of this.folds()) {
      const {x, w} = this.extent(fold, 0);
      g.fillStyle = color('card');
      g.globalAlpha = .4;
      g.fillRect(x, 0, w, this.height);
      g.globalAlpha = 1;
      g.strokeStyle = color('soft');
      g.setLineDash([2, 3]);
      g.strokeRect(Math.round(x) + .5, -1, Math.round(w), this.height + 2);
      g.setLineDash([]);
    }
  }

  // ticks draws the grid. On a panel with an axis, it also writes the times, and the length of each fold.
  ticks() {
    const {g, view} = this, folds = this.folds(), written = [];
    const write = (text, x, hue) => {
      const half = g.measureText(text).width / 2, middle = Math.min(Math.max(x, half), this.full - half);
      if (!this.axis || written.some((other) => Math.abs(other.middle - middle) < other.half + half + 6)) return;
      written.push({middle, half});
      g.fillStyle = color(hue);
      g.textAlign = 'center';
      g.fillText(text, middle, this.height + 13);
    };
    for (const f of folds) write(`‹${formatDuration(f.to - f.from)}›`, (this.x(f.from) + this.x(f.to)) / 2, 'ink');
    const step = niceStep((folds.length > 0 ? view.length : view.to - view.from) / Math.max(this.width / 70, 2));
    for (let i = 0; i <= folds.length; i++) {
      const from = folds[i - 1]?.to ?? view.from, to = folds[i]?.from ?? view.to;
      for (let t = Math.ceil(from / step) * step; t <= to; t += step) {
        g.fillStyle = color('line');
        g.fillRect(Math.round(this.x(t)), 0, 1, this.height + 4);
        write(seconds(t, step), this.x(t), 'soft');
      }
    }
  }

  // label writes a name into the gutter.
  label(text, y) {
    const {g} = this;
    g.fillStyle = color('soft');
    g.textAlign = 'right';
    let s = text;
    while (s.length > 3 && g.measureText(s).width > this.left - 10) s = s.slice(0, -2).trimEnd() + '…';
    g.fillText(s, this.left - 8, y);
  }

  cursor(t) {
    const inside = t !== null && t >= this.view.from && t <= this.view.to && this.width;
    this.hair.hidden = !inside;
    if (inside) this.hair.style.left = this.x(t) + 'px';
  }

  at(event) {
    const box = this.canvas.getBoundingClientRect();
    return {x: event.clientX - box.left, y: event.clientY - box.top};
  }

  listen() {
    const {canvas, view} = this;
    let began = null;
    const reach = (x) => Math.min(Math.max(x, this.left), this.left + this.width);
    canvas.addEventListener('pointerdown', (e) => {
      if (e.button !== 0) return;
      began = this.at(e).x;
      canvas.setPointerCapture(e.pointerId);
    });
    canvas.addEventListener('pointermove', (e) => {
      const {x, y} = this.at(e);
      if (began !== null && Math.abs(x - began) > 4) {
        const [a, b] = [reach(began), reach(x)].sort((p, q) => p - q);
        this.band.hidden = false;
        Object.assign(this.band.style, {left: a + 'px', width: b - a + 'px'});
        tip.hide();
        return;
      }
      const inside = x >= this.left && x <= this.left + this.width;
      view.hover(inside ? this.time(x) : null);
      const words = inside && y <= this.height ? this.hit(this, x, y) : null;
      if (words) tip.show(words, e.clientX, e.clientY); else tip.hide();
    });
    const drop = (e) => {
      const {x} = this.at(e);
      if (began !== null && Math.abs(x - began) > 4 && e.type === 'pointerup') {
        const [a, b] = [reach(began), reach(x)].sort((p, q) => p - q);
        view.zoom(this.time(a), this.time(b));
      }
      began = null;
      this.band.hidden = true;
    };
    canvas.addEventListener('pointerup', drop);
    canvas.addEventListener('pointercancel', drop);
    canvas.addEventListener('pointerleave', () => { view.hover(null); tip.hide(); });
    canvas.addEventListener('dblclick', () => view.reset());
    canvas.addEventListener('wheel', (e) => {
      if (!e.ctrlKey && !e.metaKey) return;
      e.preventDefault();
      view.by(e.deltaY > 0 ? 1.25 : 0.8, this.time(this.at(e).x));
    }, {passive: false});
    canvas.addEventListener('keydown', (e) => keys(view, e));
  }
}

function overlay(box, name, style) {
  const div = document.createElement('div');
  div.className = name;
  div.hidden = true;
  Object.assign(div.style, {position: 'absolute', pointerEvents: 'none'}, style);
  box.append(div);
  return div;
}

// keys handles the keyboard shortcuts for panning and zooming.
function keys(view, event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const step = event.shiftKey ? .5 : .1;
  switch (event.key) {
    case 'ArrowLeft': view.pan(-step); break;
    case 'ArrowRight': view.pan(step); break;
    case '+': case '=': view.by(.5); break;
    case '-': view.by(2); break;
    case '0': case 'Home': view.reset(); break;
    case 'Escape': tip.hide(); view.hover(null); return;
    default: return;
  }
  event.preventDefault();
}
