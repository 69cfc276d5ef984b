// The contents of an application's collections at one moment.

/** The names of the collections that the reader has folded. */
const folded = new Set();
/** The most entries that a table shows, around the one that was changed last. */
const MOST_ENTRIES = 200;

/** Returns the entries of each collection after all changes up to this time. */
function collectionsAt(time) {
  const collections = new Map();
  for (const [number, [at, name, kind, key, value]] of (data.edits ?? []).entries()) {
    if (!collections.has(name)) collections.set(name, new Map());
    if (at > time) continue;

    const entries = collections.get(name);
    if (kind === "set") entries.set(key, { key, value, at });
    if (kind === "mark") entries.set(key, { ...entries.get(key), state: value, at });
    if (kind === "remove") entries.delete(key);
    if (kind === "push") entries.set(number, { key, value, at });
    if (kind === "pop") entries.delete(entries.keys().next().value);
    if (kind === "clear") entries.clear();
  }
  return collections;
}

function showCollections(time) {
  const panel = document.getElementById("collections");
  panel.replaceChildren();
  for (const [name, entries] of collectionsAt(time)) {
    const details = Object.assign(document.createElement("details"), { open: !folded.has(name) });
    details.addEventListener("toggle", () => (details.open ? folded.delete(name) : folded.add(name)));
    const summary = document.createElement("summary");
    const part = entries.size > MOST_ENTRIES ? `${MOST_ENTRIES} of ` : "";
    summary.textContent = `${name} (${part}${entries.size})`;

    const box = document.createElement("div");
    box.append(entryTable([...entries.values()], time));
    details.append(summary, box);
    panel.append(details);
    box.scrollTop = (box.querySelector(".changed")?.offsetTop ?? 0) - box.clientHeight / 2;
  }
}

function entryTable(entries, time) {
  const newest = entries.reduce((best, entry, position) => (entry.at >= entries[best].at ? position : best), 0);
  const first = Math.max(0, Math.min(newest - MOST_ENTRIES / 2, entries.length - MOST_ENTRIES));

  const table = document.createElement("table");
  for (const { key, value, state, at } of entries.slice(first, first + MOST_ENTRIES)) {
    const line = table.insertRow();
    line.insertCell().textContent = key;
    const cell = line.insertCell();
    cell.textContent = state ? `${value} (last ${state})` : value;
    cell.classList.toggle("changed", at === time);
  }
  return table;
}
