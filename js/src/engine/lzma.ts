// Decodes LZMA, as `lzma-specification.txt` of the LZMA SDK (https://7-zip.org/sdk.html) defines it.
//
// With gzip, the engine would be two fifths larger. Browsers decode no better format synchronously.

/** The offsets of the probabilities. A length has two choices, and three kinds of trees. */
const LENGTH = 2 + 2 * 16 * 8 + 256;
const IS_MATCH = 0;
const IS_REP = IS_MATCH + 12 * 16;
const IS_REP_0 = IS_REP + 12;
const IS_REP_1 = IS_REP_0 + 12;
const IS_REP_2 = IS_REP_1 + 12;
const IS_REP_0_LONG = IS_REP_2 + 12;
const SLOT = IS_REP_0_LONG + 12 * 16;
const NEAR = SLOT + 4 * 64;
const ALIGN = NEAR + 128;
const MATCH_LENGTH = ALIGN + 16;
const REP_LENGTH = MATCH_LENGTH + LENGTH;
const LITERAL = REP_LENGTH + LENGTH;

const HEADER_BYTES = 13;

/** Decodes a file of the format `.lzma` in parts. It trusts the file, which is part of this package. */
export class Lzma {
  readonly output: Uint8Array<ArrayBuffer>;
  readonly #input: Uint8Array;
  readonly #probabilities: Uint16Array;
  /** `lc`, `lp` and `pb`. */
  readonly #bits: [context: number, literalPosition: number, position: number];
  readonly #distances = [0, 0, 0, 0];
  #read = HEADER_BYTES + 5;
  #written = 0;
  #state = 0;
  // Both are unsigned, but kept as signed numbers of 32 bits, which is faster.
  #range = -1;
  #code: number;

  constructor(input: Uint8Array) {
    const properties = input[0]!;
    this.#bits = [properties % 9, Math.floor(properties / 9) % 5, Math.floor(properties / 45)];
    const literals = 0x300 << (this.#bits[0] + this.#bits[1]);
    this.#probabilities = new Uint16Array(LITERAL + literals).fill(1024);
    this.#input = input;
    const header = new DataView(input.buffer, input.byteOffset);
    this.#code = header.getInt32(HEADER_BYTES + 1);
    this.output = new Uint8Array(header.getUint32(5, true));
  }

  /** Decodes about this number of bytes. Returns whether the output is complete. */
  decode(count: number): boolean {
    const end = Math.min(this.output.length, this.#written + count);
    while (this.#written < end) {
      const position = this.#written & ((1 << this.#bits[2]) - 1);
      if (this.#bit(IS_MATCH + this.#state * 16 + position) === 0) this.#literal();
      else {
        const length = this.#bit(IS_REP + this.#state)
          ? this.#repeat(position)
          : this.#match(position);
        const [output, back] = [this.output, this.#distances[0]! + 1];
        for (let i = 0, at = this.#written; i < length; i++, at++) output[at] = output[at - back]!;
        this.#written += length;
      }
    }
    return this.#written >= this.output.length;
  }

  #literal(): void {
    const [context, literalPosition] = this.#bits;
    const position = this.#written & ((1 << literalPosition) - 1);
    const previous = this.#written > 0 ? this.output[this.#written - 1]! : 0;
    const base = LITERAL + 0x300 * ((position << context) + (previous >> (8 - context)));
    let symbol = 1;
    if (this.#state >= 7) {
      // After a match, the byte behind its source predicts this one, until they differ.
      let predicted = this.output[this.#written - this.#distances[0]! - 1]!;
      for (let agrees = true; agrees && symbol < 0x100; predicted <<= 1) {
        const expected = (predicted >> 7) & 1;
        symbol = (symbol << 1) | this.#bit(base + ((1 + expected) << 8) + symbol);
        agrees = (symbol & 1) === expected;
      }
    }
    while (symbol < 0x100) symbol = (symbol << 1) | this.#bit(base + symbol);
    this.output[this.#written++] = symbol;
    this.#state = this.#state < 4 ? 0 : this.#state - (this.#state < 10 ? 3 : 6);
  }

  /** Reads a match with a new distance, and returns its length. */
  #match(position: number): number {
    const length = this.#length(MATCH_LENGTH, position);
    const slot = this.#tree(SLOT + Math.min(length - 2, 3) * 64, 6);
    let distance = slot;
    if (slot >= 4) {
      const bits = (slot >> 1) - 1;
      distance = (2 | (slot & 1)) << bits;
      if (slot < 14) distance += this.#reversedTree(NEAR + distance - slot, bits);
      else distance += (this.#plain(bits - 4) << 4) + this.#reversedTree(ALIGN, 4);
    }
    this.#use(3, distance);
    this.#state = this.#state < 7 ? 7 : 10;
    return length;
  }

  /** Reads a match with one of the last four distances, and returns its length. */
  #repeat(position: number): number {
    const state = this.#state;
    if (this.#bit(IS_REP_0 + state)) {
      const which = this.#bit(IS_REP_1 + state) ? 2 + this.#bit(IS_REP_2 + state) : 1;
      this.#use(which, this.#distances[which]!);
    } else if (this.#bit(IS_REP_0_LONG + state * 16 + position) === 0) {
      this.#state = state < 7 ? 9 : 11;
      return 1;
    }
    this.#state = state < 7 ? 8 : 11;
    return this.#length(REP_LENGTH, position);
  }

  /** Makes a distance the latest one, and forgets the one at `replaced`. */
  #use(replaced: number, distance: number): void {
    for (let i = replaced; i > 0; i--) this.#distances[i] = this.#distances[i - 1]!;
    this.#distances[0] = distance;
  }

  #length(base: number, position: number): number {
    if (this.#bit(base) === 0) return 2 + this.#tree(base + 2 + position * 8, 3);
    if (this.#bit(base + 1) === 0) return 10 + this.#tree(base + 130 + position * 8, 3);
    return 18 + this.#tree(base + 258, 8);
  }

  #tree(base: number, bits: number): number {
    let node = 1;
    for (let i = 0; i < bits; i++) node = (node << 1) | this.#bit(base + node);
    return node - (1 << bits);
  }

  #reversedTree(base: number, bits: number): number {
    let value = 0;
    for (let i = 0, node = 1; i < bits; i++) {
      node = (node << 1) | this.#bit(base + node);
      value |= (node & 1) << i;
    }
    return value;
  }

  /** Reads bits that are equally probable. */
  #plain(bits: number): number {
    let value = 0;
    for (let i = 0; i < bits; i++) {
      this.#range >>>= 1;
      const bit = this.#code >>> 0 >= this.#range ? 1 : 0;
      if (bit) this.#code = (this.#code - this.#range) | 0;
      value = (value << 1) | bit;
      this.#refill();
    }
    return value;
  }

  #bit(index: number): number {
    const probability = this.#probabilities[index]!;
    const bound = Math.imul(this.#range >>> 11, probability);
    let bit = 0;
    if (this.#code >>> 0 < bound >>> 0) {
      this.#probabilities[index] = probability + ((2048 - probability) >> 5);
      this.#range = bound;
    } else {
      this.#probabilities[index] = probability - (probability >> 5);
      this.#range = (this.#range - bound) | 0;
      this.#code = (this.#code - bound) | 0;
      bit = 1;
    }
    this.#refill();
    return bit;
  }

  #refill(): void {
    if (this.#range >>> 24 !== 0) return;
    this.#range <<= 8;
    this.#code = (this.#code << 8) | this.#input[this.#read++]!;
  }
}
