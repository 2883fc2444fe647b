// The node logs in the selected time range.

const LINES = 200; // maximum number of listed lines

function logsSection(view) {
  const {logs, regions} = view.run, list = $('lines');
  const texts = logs.text.split('\n');
  for (const name of logs.nodes) {
    const option = document.createElement('option');
    option.value = option.textContent = name;
    $('node').append(option);
  }
  const part = (tag, text) => {
    const e = document.createElement(tag);
    e.textContent = text;
    return e;
  };
  const paint = () => {
    const node = logs.nodes.indexOf($('node').value), region = view.region;
    const shown = [];
    logs.at.forEach((at, i) => {
      if (at < view.from || at > view.to) return;
      if (node >= 0 && logs.node[i] !== node) return;
      if (region >= 0 && logs.region[i] !== region && logs.region[i] >= 0) return;
      shown.push(i);
    });
    // If there are too many lines, keep the middle ones: a selected violation is centered there.
    const middle = (view.from + view.to) / 2;
    const at = Math.max(shown.findIndex((i) => logs.at[i] >= middle), 0);
    const first = Math.max(0, Math.min(at - LINES / 2, shown.length - LINES));
    list.replaceChildren(...shown.slice(first, first + LINES).map((i) => {
      const line = document.createElement('li');
      const about = logs.region[i] >= 0 ? `region ${regions[logs.region[i]]}` : '';
      line.append(part('time', seconds(logs.at[i], 1)), part('b', logs.nodes[logs.node[i]]), part('i', about), part('span', texts[i]));
      return line;
    }));
    $('lines-shown').textContent = shown.length === 0 ? 'No log lines in this time range.' :
      shown.length > LINES ? `${LINES} of ${shown.length} lines, from the middle of the time range; zoom in to see the others.` : '';
  };
  $('node').addEventListener('input', paint);
  view.listeners.push(paint);
}
