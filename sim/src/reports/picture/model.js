"use strict";

// The data of the run, and which part of it is visible. `data.rs` describes the format.

const data = JSON.parse(document.getElementById("data").textContent);

const messages = data.messages.map((message) => {
  if (!message) return null;
  const [from, to, topic, text, sent, received, isLost, isCause, keys] = message;
  return { from, to, topic, text, sent, received, isLost, isCause, keys };
});

const rows = data.rows.map(([at, step, place, lines, changes, isCause]) => {
  return { at, step, place, lines, changes, isCause };
});

/** The states of each place: the row that creates it, and the values of all fields. */
const states = data.places.map(() => []);
rows.forEach((row, number) => {
  if (Object.keys(row.changes).length === 0) return;
  const before = states[row.place].at(-1)?.values ?? data.fields.map(() => "");
  const values = before.map((value, field) => row.changes[field] ?? value);
  states[row.place].push({ row: number, values });
});

/** The fields that are also shown as an event when they change. */
const SHOWN_CHANGES = ["log", "durable", "committed"];
/** The topic of these events. */
const STATE = data.topics.push("changes of state") - 1;

/** Returns the parts of a row, each of which is one line of text. */
function linesOf(number) {
  const row = rows[number];
  const lines = row.lines.map((line) => {
    if (Array.isArray(line)) {
      const [topic, text, keys, isCause] = line;
      return { number, topic, text, keys, isCause };
    }
    const message = messages[line < 0 ? -1 - line : line];
    const { topic, keys, isCause } = message;
    return { number, topic, keys, isCause, message, isSent: line >= 0, text: textOf(message, line >= 0) };
  });
  const changed = SHOWN_CHANGES.filter((name) => row.changes[data.fields.indexOf(name)]);
  if (changed.length > 0) {
    const text = changed.map((name) => `${name} ${row.changes[data.fields.indexOf(name)]}`).join(", ");
    // A violation comes last.
    const end = data.topics[lines.at(-1)?.topic] === "violation" ? lines.length - 1 : lines.length;
    lines.splice(end, 0, { number, topic: STATE, text, keys: [], isCause: row.isCause });
  }
  return lines;
}

function textOf(message, isSent) {
  const other = data.places[isSent ? message.to : message.from] ?? "?";
  const isOpen = isSent && message.received === null && !message.isLost;
  const fate = isSent && message.isLost ? " (lost)" : isOpen ? " (still on its way)" : "";
  return `${isSent ? "→" : "←"} ${other} ${message.text}${fate}`;
}

/** What the filters let through. */
const filter = {
  topics: new Set(data.topics.keys()),
  places: new Set(data.places.keys()),
  key: "",
  onlyCauses: false,
};

if (data.firstTopics.length > 0) filter.topics = new Set(data.firstTopics);

/** The visible lines, and where the rows and messages are among them. */
const view = { lines: [], rows: [], start: [], sent: new Map(), received: new Map() };

function isVisible(line) {
  const { place } = rows[line.number];
  const isViolation = line.number === data.violation?.row && data.topics[line.topic] === "violation";
  return isViolation || (filter.topics.has(line.topic)
    && (place === null || filter.places.has(place))
    && (filter.key === "" || line.keys.some((key) => concerns(data.keys[key], filter.key)))
    && (!filter.onlyCauses || line.isCause));
}

/** Returns whether an event with the key `own` concerns `key`. Some concern a whole collection. */
function concerns(own, key) {
  return own === key || key.startsWith(`${own}.`);
}

/** Splits the text of a violation into lines that fit. */
function wrap(line) {
  if (data.topics[line.topic] !== "violation") return [line];
  const parts = line.text.match(new RegExp(`.{1,${size.letters}}(?=\\s|$)|.{${size.letters}}`, "g"));
  return parts.map((text) => ({ ...line, text }));
}

/** Applies the filters. */
function updateView() {
  Object.assign(view, { lines: [], rows: [], start: [], sent: new Map(), received: new Map() });
  for (let number = 0; number < rows.length; number += 1) {
    view.start.push(view.lines.length);
    for (const line of linesOf(number).filter(isVisible)) {
      if (line.message) (line.isSent ? view.sent : view.received).set(line.message, view.lines.length);
      view.lines.push(...wrap(line));
    }
    if (view.lines.length > view.start[number]) view.rows.push(number);
  }
  view.start.push(view.lines.length);
}

/** Returns the last item of a sorted list that is not after `number`, by the given property. */
function latest(items, number, property = (item) => item) {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (property(items[middle]) <= number) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Returns the state of a place after a row, or nothing before its first start. */
function stateAt(place, number) {
  return states[place][latest(states[place], number, (state) => state.row)];
}

/** The last cause before the violation, on its node if it has one. */
const lastCause = rows.findLastIndex((row, number) => data.violation?.about && row.isCause
  && number < data.violation.row && [null, row.place].includes(rows[data.violation.row].place));

function seconds(micros) {
  return `${Math.floor(micros / 1e6)}.${String(micros % 1e6).padStart(6, "0")}`;
}
