// Refetches the list to show newly finished runs.
async function update() {
  if (document.hidden) return;
  const response = await fetch(location.href).catch(() => null); // retried on the next poll
  if (!response?.ok) return;
  const now = new DOMParser().parseFromString(await response.text(), 'text/html');
  for (const id of ['nightly', 'found', 'list']) {
    const [old, fresh] = [document, now].map((page) => page.getElementById(id));
    if (old.querySelector('details[open]')) continue; // keep expanded sections open
    if (old.innerHTML !== fresh.innerHTML) old.replaceWith(fresh);
  }
}

// Listing a large directory is slow, so wait at least ten times as long as the last update took.
async function follow() {
  const began = performance.now();
  await update();
  setTimeout(follow, Math.max(2000, 10 * (performance.now() - began)));
}
setTimeout(follow, 2000);
