// Shows new runs as they end, by fetching the list again.
async function update() {
  if (document.hidden) return;
  const answer = await fetch(location.href).catch(() => null); // the next time may do
  if (!answer?.ok) return;
  const now = new DOMParser().parseFromString(await answer.text(), 'text/html');
  for (const id of ['nightly', 'found', 'list']) {
    const [old, fresh] = [document, now].map((page) => page.getElementById(id));
    if (old.querySelector('details[open]')) continue; // the reader has unfolded something
    if (old.innerHTML !== fresh.innerHTML) old.replaceWith(fresh);
  }
}

// A folder of many runs takes long to read: it is left alone for ten times as long.
async function follow() {
  const began = performance.now();
  await update();
  setTimeout(follow, Math.max(2000, 10 * (performance.now() - began)));
}
setTimeout(follow, 2000);
