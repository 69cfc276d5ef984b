// The whole run from left to right: leaders, faults and the latency of calls. `overview.rs` describes the data.

const overview = document.getElementById("overview");
const NODE_ROW = 13;
const LATENCY_HEIGHT = 64;
const LEFT = 64;

/** The nodes that have been a leader or have had a lasting fault. */
const overviewNodes = [...new Set([...data.overview.leaders, ...data.overview.faults.filter((fault) => fault[3])]
  .map(([node]) => node))].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));

function overviewX(micros) {
  return LEFT + (micros / data.overview.end) * (overview.clientWidth - LEFT - 16);
}

function drawOverview() {
  const rowHeight = Math.min(NODE_ROW, (9 * NODE_ROW) / overviewNodes.length);
  const faultsTop = overviewNodes.length * rowHeight + 2;
  const latencyTop = faultsTop + NODE_ROW + 8;
  const bottom = latencyTop + LATENCY_HEIGHT;
  overview.setAttribute("height", bottom + 20);
  overview.replaceChildren(
    ...timeAxis(bottom),
    ...nodeRows(rowHeight),
    ...faultRow(faultsTop),
    ...latencies(latencyTop),
    element("line", { id: "now", y1: 0, y2: bottom }),
  );
  showNow();
}

/** Marks the selected moment. */
function showNow() {
  const x = overviewX(rows[selected]?.at ?? 0);
  document.getElementById("now")?.setAttribute("transform", `translate(${x})`);
}

function rowLabel(y, text) {
  return element("text", { x: LEFT - 8, y: y + 4, "text-anchor": "end" }, text);
}

function withTitle(shape, text) {
  shape.append(element("title", {}, text));
  return shape;
}

function timeAxis(bottom) {
  const least = data.overview.end / (overview.clientWidth / 90);
  const unit = 10 ** Math.floor(Math.log10(least));
  const step = [1, 2, 5, 10].map((factor) => factor * unit).find((size) => size >= least);
  const drawn = [];
  for (let at = 0; at <= data.overview.end; at += step) {
    const x = overviewX(at);
    drawn.push(element("line", { class: "lane", x1: x, x2: x, y1: 0, y2: bottom + 3 }));
    drawn.push(element("text", { x, y: bottom + 15, "text-anchor": "middle" }, `${at / 1e6} s`));
  }
  return drawn;
}

function nodeRows(rowHeight) {
  const bar = (node, from, to, attributes, offset, share) => element("rect", {
    ...attributes,
    x: overviewX(from),
    y: (overviewNodes.indexOf(node) + offset) * rowHeight,
    width: Math.max(1, overviewX(to) - overviewX(from)),
    height: share * rowHeight,
  });

  const drawn = overviewNodes.map((node, row) => rowLabel((row + 0.5) * rowHeight, rowHeight >= 9 ? node : ""));
  for (const [node, from, to] of data.overview.leaders) {
    const shape = bar(node, from, to, { class: "band", "data-role": "leader" }, 0.1, 0.6);
    drawn.push(withTitle(shape, `${node} is the leader from ${seconds(from)} to ${seconds(to)} s`));
  }
  for (const [node, from, to, kind, text] of data.overview.faults.filter((fault) => fault[3])) {
    const [offset, share] = kind === "cut-off" ? [0.7, 0.25] : [0.1, 0.6];
    drawn.push(withTitle(bar(node, from, to, { "data-period": kind }, offset, share), `${seconds(from)} s: ${node} ${text}`));
  }
  return drawn;
}

function faultRow(top) {
  const drawn = [rowLabel(top + NODE_ROW / 2, "faults")];
  for (const [node, at, , , text] of data.overview.faults.filter((fault) => !fault[3])) {
    const mark = element("rect", { class: "fault", x: overviewX(at) - 1, y: top + 2, width: 2, height: NODE_ROW - 4 });
    drawn.push(withTitle(mark, `${seconds(at)} s: ${node} ${text}`));
  }
  return drawn;
}

/** The scale is logarithmic, from 1 ms to 10 s. */
function latencies(top) {
  const y = (micros) => top + LATENCY_HEIGHT * (1 - Math.min(1, Math.log10(Math.max(1, micros / 1e3)) / 4));
  const drawn = [];
  for (const [micros, text] of [[1e3, "1 ms"], [1e5, "100 ms"], [1e7, "10 s"]]) {
    drawn.push(rowLabel(y(micros), text));
    drawn.push(element("line", { class: "lane", x1: LEFT, x2: overviewX(data.overview.end), y1: y(micros), y2: y(micros) }));
  }
  for (const [at, latency, isDone] of data.overview.calls) {
    const dot = element("circle", { class: isDone ? "done" : "failed", cx: overviewX(at), cy: y(latency), r: 2 });
    drawn.push(withTitle(dot, `${seconds(at)} s: a call ${isDone ? "succeeds" : "fails"} after ${latency / 1e3} ms`));
  }
  return drawn;
}

/** Returns the simulated time at the pointer. */
function overviewTime(event) {
  const x = event.clientX - overview.getBoundingClientRect().left;
  return ((x - LEFT) / (overviewX(data.overview.end) - LEFT)) * data.overview.end;
}
