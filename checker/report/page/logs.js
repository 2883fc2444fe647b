// The node logs in the selected time range.

const LINES = 200; // maximum number of listed lines

function logsSection(view) {
  const {logs, regions} = view.run, list = $('lines');
  const texts = logs.text.split('\n');
  const entries = texts.map((text) => text.split('\t')); // level, message and fields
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
    const wanted = $('log-text').value.toLowerCase(), levels = $('level').value;
    const shown = [];
    logs.at.forEach((at, i) => {
      if (at < view.from || at > view.to) return;
      if (node >= 0 && logs.node[i] !== node) return;
      if (region >= 0 && logs.region[i] !== region && logs.region[i] >= 0) return;
      if (levels && !levels.split(' ').includes(entries[i][0])) return;
      if (wanted && !texts[i].toLowerCase().includes(wanted)) return;
      shown.push(i);
    });
    // If there are too many lines, keep the middle ones: a selected violation is centered there.
    const middle = (view.from + view.to) / 2;
    const at = Math.max(shown.findIndex((i) => logs.at[i] >= middle), 0);
    const first = Math.max(0, Math.min(at - LINES / 2, shown.length - LINES));
    list.replaceChildren(...shown.slice(first, first + LINES).map((i) => {
      const line = document.createElement('li');
      const [level, message, fields] = entries[i];
      const body = part('span', message);
      if (fields) body.append(' ', part('small', fields));
      line.dataset.level = level;
      const about = logs.region[i] >= 0 ? `region ${regions[logs.region[i]]}` : level;
      line.append(part('time', seconds(logs.at[i], 1)), part('b', logs.nodes[logs.node[i]]), part('i', about), body);
      return line;
    }));
    $('lines-shown').textContent = shown.length === 0 ? 'No matching log lines in this time range; zoom out to search the whole run.' :
      shown.length > LINES ? `${LINES} of ${shown.length} lines, from the middle of the time range; zoom in to see the others.` : '';
  };
  for (const id of ['node', 'level', 'log-text']) $(id).addEventListener('input', paint);
  view.listeners.push(paint);
}
