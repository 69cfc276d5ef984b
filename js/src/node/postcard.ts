// The part of the postcard format that the handshake uses. Numbers of 64 bits are decimal strings.

/** Encodes values. Each function returns the bytes of one. */
export const write = {
  number(value: string | number): number[] {
    const bytes: number[] = [];
    let rest = BigInt(value);
    for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
    return [...bytes, Number(rest)];
  },
  flag: (value: boolean): number[] => [Number(value)],
  text: (value: string): number[] => write.list([...Buffer.from(value)], (byte) => [byte]),
  list: <T>(values: T[], each: (value: T) => number[]): number[] => [
    ...write.number(values.length),
    ...values.flatMap(each),
  ],
  option: <T>(value: T | undefined, some: (value: T) => number[]): number[] =>
    value === undefined ? [0] : [1, ...some(value)],
};

/** Decodes values. Each function throws if the bytes are not valid. */
export class Reader {
  #at = 0;

  constructor(private readonly bytes: Buffer) {}

  get isEmpty(): boolean {
    return this.#at >= this.bytes.length;
  }

  readonly number = (): string => {
    let value = 0n;
    for (let shift = 0n; shift < 64n; shift += 7n) {
      const byte = this.bytes.readUInt8(this.#at++);
      value |= BigInt(byte & 127) << shift;
      if (byte < 128 && value >> 64n === 0n) return String(value);
    }
    throw new RangeError('a number is too large');
  };

  readonly flag = (): boolean => this.#atMost(1) === 1;

  readonly text = (): string => {
    const length = this.#atMost(this.bytes.length - this.#at - 1);
    return this.bytes.toString('utf8', this.#at, (this.#at += length));
  };

  list<T>(each: () => T): T[] {
    return Array.from({ length: this.#atMost(this.bytes.length) }, each);
  }

  option<T>(some: () => T): T | undefined {
    return this.flag() ? some() : undefined;
  }

  #atMost(limit: number): number {
    const value = Number(this.number());
    if (value > limit) throw new RangeError('a number is too large');
    return value;
  }
}
