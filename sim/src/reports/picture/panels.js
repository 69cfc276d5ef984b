// What is around the picture: the verdict, the filters, and the state of the nodes at one moment.

function show(id, text) {
  document.getElementById(id).textContent = text;
}

function showVerdict() {
  const { verdict, violation, reason, seed } = data;
  document.body.dataset.verdict = verdict;
  document.title = `${verdict}: seed ${seed}`;
  const titles = { passed: "No violation", failed: "Violation", unknown: "Unknown" };
  const rule = violation ? `of the rule: ${violation.rule}` : "";
  show("verdict", `${titles[verdict]} ${rule}`);
  const where = violation?.node ? `${violation.node}: ` : "";
  show("violation", violation ? `${where}${violation.text}` : reason ?? "");
  const verified = data.verified ? `Verified: ${data.verified.replace("\n", "; ")}. ` : "";
  show("verified", data.checked ? `${verified}Checked: ${data.checked}.` : "");
  const omitted = data.omitted > 0 ? `The first ${data.omitted} events are left out. ` : "";
  const thinned = data.isThinned ? "The page has only some steps of the nodes; the transcript has all. " : "";
  show("facts", `${omitted}${thinned}Seed ${seed}, ended with ${data.ended}. Repeat it: ${data.command}`);
  document.getElementById("only-causes").hidden = !violation?.about;
  show("causes", violation?.about
    ? `Bright events happened before the violation and concern ${violation.about}. Others are dimmed. `
      + "A red bar marks the last bright step before the violation."
    : "");
}

/** Adds a checkbox for each name. `set` contains the numbers of those that are checked. */
function addCheckboxes(id, names, set) {
  const used = id === "topics" ? usedTopics() : new Set(names.keys());
  names.forEach((name, number) => {
    if (!used.has(number)) return;
    const label = document.createElement("label");
    const box = Object.assign(document.createElement("input"), { type: "checkbox", name, checked: set.has(number) });
    box.addEventListener("change", () => {
      if (box.checked) set.add(number);
      else set.delete(number);
      refresh();
    });
    label.append(box, ` ${name}`);
    document.getElementById(id).append(label);
  });
}

function usedTopics() {
  const used = new Set();
  for (let number = 0; number < rows.length; number += 1) {
    for (const line of linesOf(number)) used.add(line.topic);
  }
  used.delete(data.topics.indexOf("violation"));
  return used;
}

function addKeys() {
  const select = document.getElementById("key");
  for (const key of data.keys) select.append(new Option(key));
  select.addEventListener("change", () => {
    filter.key = select.value;
    refresh();
  });
}

/** Shows the selected row, and the state of all nodes after it. */
function showSelected() {
  const row = rows[selected];
  if (!row) return;
  const place = row.place === null ? "" : ` · ${data.places[row.place]}`;
  show("moment", `Step ${row.step} · ${seconds(row.at)} s${place}`);
  const event = linesOf(selected).map((line) => {
    const item = document.createElement("li");
    item.textContent = line.text;
    return item;
  });
  document.getElementById("event").replaceChildren(...event);
  document.getElementById("state").replaceChildren(stateTable(row));
  showCollections(row.at);
}

function stateTable(row) {
  const nodes = [...data.places.keys()].filter((place) => states[place].length > 0);
  const table = document.createElement("table");
  const cell = (parent, name, text) => {
    const created = document.createElement(name);
    created.textContent = text;
    parent.append(created);
    return created;
  };
  const head = table.createTHead().insertRow();
  cell(head, "td", "");
  for (const node of nodes) cell(head, "th", data.places[node]).scope = "col";
  const body = table.createTBody();
  data.fields.forEach((field, number) => {
    const line = body.insertRow();
    cell(line, "th", field).scope = "row";
    for (const node of nodes) {
      const value = stateAt(node, selected)?.values[number] ?? (field === "role" ? "not started" : "");
      const created = cell(line, "td", value);
      if (node === row.place && number in row.changes) created.className = "changed";
      if (field === "role") created.dataset.role = value;
    }
  });
  return table;
}
