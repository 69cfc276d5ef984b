// Makes source maps small enough for the limit of the packed file.

import { decode, encode } from '@jridgewell/sourcemap-codec';

/**
 * Returns a map that keeps only the file and the line of each generated line. A stack needs no more.
 *
 * @param {string} text
 * @returns {string}
 */
export function withLinesOnly(text) {
  const payload = JSON.parse(text);
  const lines = decode(payload.mappings).map((segments) => {
    const last = segments.findLast((segment) => segment.length > 1);
    return last ? [[0, last[1], last[2], 0]] : [];
  });
  return JSON.stringify({ ...payload, names: [], mappings: encode(lines) });
}
