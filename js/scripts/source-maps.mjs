// Makes source maps small enough for the limit of the packed file.

import { SourceMap } from 'node:module';

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

/**
 * Returns a map that keeps only the file and the line of each generated line. A stack needs no more.
 *
 * @param {string} text
 * @returns {string}
 */
export function withLinesOnly(text) {
  const payload = JSON.parse(text);
  const map = new SourceMap(payload);
  let [lastSource, lastLine] = [0, 0];
  const lines = payload.mappings.split(';').map((segments, line) => {
    if (!segments) return '';
    const { originalSource, originalLine } = map.findEntry(line, Number.MAX_SAFE_INTEGER);
    const source = payload.sources.indexOf(originalSource);
    const differences = [0, source - lastSource, originalLine - lastLine, 0];
    [lastSource, lastLine] = [source, originalLine];
    return differences.map((it) => digitsOf(it < 0 ? (-it << 1) | 1 : it << 1)).join('');
  });
  return JSON.stringify({ ...payload, names: [], mappings: lines.join(';') });
}

/** @type {(number: number) => string} */
const digitsOf = (number) =>
  number < 32 ? DIGITS[number] : DIGITS[32 | (number & 31)] + digitsOf(number >> 5);
