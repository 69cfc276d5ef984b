// The build uses these classes in place of the global ones, which Jest with jsdom lacks.

class Encoder {
  /** It throws for a lone surrogate. */
  encode(text: string): Uint8Array {
    return Uint8Array.from(unescape(encodeURIComponent(text)), (byte) => byte.charCodeAt(0));
  }
}

class Decoder {
  /** It throws for invalid UTF-8, and keeps a byte order mark. */
  decode(bytes: Uint8Array): string {
    const text = Array.from(bytes, (byte) => String.fromCharCode(byte)).join('');
    return decodeURIComponent(escape(text));
  }
}

export const TextEncoder = globalThis.TextEncoder ?? Encoder;
export const TextDecoder = globalThis.TextDecoder ?? Decoder;
