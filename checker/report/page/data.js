// Decodes the data of the run. Times are in microseconds on the world's clock.

// unpack decodes the output of timeline.go.
async function unpack(text) {
  const coded = atob(JSON.parse(text).replace(/-/g, '+').replace(/_/g, '/'));
  const bytes = new Uint8Array(coded.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = coded.charCodeAt(i);
  const plain = new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip')));
  return prepare(await plain.json());
}

// prepare converts the columns to typed arrays and adds derived fields.
function prepare(run) {
  const ops = run.Ops;
  const n = ops.at.length;
  ops.n = n;
  ops.took = Float64Array.from(ops.took);
  const at = new Float64Array(n);
  for (let i = 0, t = 0; i < n; i++) at[i] = t += ops.at[i];
  ops.at = at;
  // An operation of unknown outcome may take effect at any later time. It is drawn up to its
  // return, or as a short mark if it never returned.
  ops.end = at.map((t, i) => t + Math.max(ops.took[i], 0));
  ops.isOk = ops.outcomes.indexOf('ok');
  ops.isFailed = ops.outcomes.indexOf('failed');
  ops.isUnknown = ops.outcomes.indexOf('unknown');
  ops.reads = ops.kinds.map((k) => k === 'get' || k === 'scan');
  ops.weightOf = (i) => ops.outcome[i] === ops.isOk && (i < ops.whole[0] || i >= ops.whole[1]) ? ops.weight : 1;
  ops.used = [...new Set(ops.kind)].sort((a, b) => a - b);
  ops.marked = new Set(run.marks.flatMap((m) => m.ops));
  let lines = null;
  ops.line = (i) => (lines ??= ops.text.split('\n'))[i];
  // style holds each operation's index into STYLES.
  ops.style = Uint8Array.from(ops.outcome, (o, i) =>
    o === ops.isFailed ? 2 : o === ops.isUnknown ? 3 : ops.reads[ops.kind[i]] ? 1 : 0);
  return run;
}

const STYLES = ['write', 'read', 'failed', 'unknown'];

// seconds formats a time with a resolution of step microseconds.
function seconds(us, step = 1000) {
  const digits = Math.max(0, Math.min(6, Math.ceil(6 - Math.log10(Math.max(step, 1)))));
  return (us / 1e6).toFixed(digits) + ' s';
}

// formatDuration formats a duration, choosing a suitable unit.
function formatDuration(us) {
  if (us < 1000) return Math.round(us) + ' µs';
  if (us < 1e6) return +(us / 1000).toPrecision(3) + ' ms';
  return +(us / 1e6).toPrecision(3) + ' s';
}

// niceStep rounds d up to 1, 2 or 5 times a power of ten.
function niceStep(d) {
  const power = 10 ** Math.floor(Math.log10(Math.max(d, 1)));
  return [1, 2, 5, 10].map((n) => n * power).find((s) => s >= d);
}
