// Reads certificates and keys from PEM texts, by the rules of `tokio/src/tls/pem.rs`.
//
// OpenSSL skips a block that it does not recognize, and all after a damaged one. Here, a text is used
// whole or refused. A reason contains no part of it, since any text may contain a key.
/* eslint-disable no-control-regex -- binary files are recognized by their control characters */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { HamokError } from '../index.js';
import type { TlsConfig } from './config.js';

type Name = keyof TlsConfig;

interface Block {
  /** The number of its first line. */
  line: number;
  label: string;
  body: string;
}

/** A certificate, and its block with any trust settings of OpenSSL. */
export interface Certificate {
  fields: X509Certificate;
  pem: string;
}

/** Returns all certificates of a text, which may also contain a key. There is at least one. */
export function certificatesIn(config: TlsConfig, name: Name): [Certificate, ...Certificate[]] {
  const [first, ...rest] = blocksIn(config, name).flatMap((block) => {
    if (/(PRIVATE KEY|PARAMETERS)$/.test(block.label)) return [];
    if (!/^(X509 |TRUSTED )?CERTIFICATE$/.test(block.label)) {
      const fault = OTHER_BLOCKS.find(([label]) => label.test(block.label))![1];
      throw refusal(name, `the block in line ${block.line} ${fault}`);
    }
    const pem = toPem(block.label, block.body);
    try {
      return [{ fields: new X509Certificate(pem), pem }];
    } catch {
      throw refusal(name, damaged(block.line));
    }
  });
  if (!first) throw refusal(name, SWAPPED);
  return [first, ...rest];
}

/** Returns the only private key of a text, which may also contain certificates. */
export function keyIn(config: TlsConfig): { key: KeyObject; pem: string } {
  const blocks = blocksIn(config, 'key').filter(({ label }) => label.endsWith('PRIVATE KEY'));
  const [first, second] = [blocks[0], blocks.find(({ body }) => body !== blocks[0]!.body)];
  if (!first) throw refusal('key', SWAPPED);
  if (first.label.startsWith('ENCRYPTED')) throw refusal('key', ENCRYPTED);
  if (second) {
    const advice = 'keep only the key of the certificate';
    throw refusal('key', `a second key begins in line ${second.line}; ${advice}`);
  }
  const pem = toPem(first.label, first.body);
  try {
    return { key: createPrivateKey(pem), pem };
  } catch {
    const advice = 'use a key as `openssl genpkey` writes it';
    throw refusal('key', `it is damaged or of an unsupported type; ${advice}`);
  }
}

export function toPem(label: string, base64: string): string {
  const lines = base64.replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}

export function refusal(name: Name, reason: string): HamokError {
  return new HamokError('InvalidConfig', `cannot use \`tls.${name}\` as PEM: ${reason}`);
}

/** Returns at least one block. */
function blocksIn(config: TlsConfig, name: Name): Block[] {
  const text = textOf(config, name);
  const mistake = MISTAKES.find(([sign]) => text.includes(sign));
  if (mistake) throw refusal(name, mistake[1]);

  const blocks: Block[] = [];
  let end = 0;
  for (const { 0: whole, 1: label, 2: body, index } of text.matchAll(BLOCK)) {
    const line = lineAt(text, index);
    requireComment(name, text, end, index);
    requireStartOfLine(name, text.slice(0, index), line);

    blocks.push({ line, label: label!, body: body!.replace(/\s/g, '') });
    end = index + whole.length;
  }
  requireComment(name, text, end, text.length);

  if (blocks.length > 0) return blocks;
  if (!text.trim()) throw refusal(name, 'it is empty; check the step that writes it');
  if (/^\s*LS0tLS1/.test(text)) {
    throw refusal(name, 'the whole PEM text is encoded in base64; decode it with `base64 -d`');
  }
  throw refusal(name, 'it has no BEGIN line; pass the contents of a PEM file, not its path');
}

/** Malformed characters are replaced, so a comment may have another encoding. */
function textOf(config: TlsConfig, name: Name): string {
  let bytes: Buffer;
  try {
    bytes = Buffer.from(config[name]);
  } catch {
    throw refusal(name, 'it is neither a string nor bytes; pass the contents of a PEM file');
  }

  const encoding = ENCODINGS_BY_MARK[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes).replace(MARKS, '');
  const control = text.search(CONTROL);
  if (control >= 0) {
    throw refusal(name, `line ${lineAt(text, control)} has a control character; ${BINARY}`);
  }

  // If a file in UTF-8 is appended to one in UTF-16, its certificates would look like a Chinese comment.
  const other = text.search(/\P{ASCII}/u);
  if (encoding !== 'utf-8' && other >= 0) {
    throw refusal(name, `it is UTF-16, and line ${lineAt(text, other)} ${NOT_ASCII}`);
  }
  return text;
}

/** Refuses the text between two blocks if it contains a part of a further one. */
function requireComment(name: Name, text: string, start: number, end: number): void {
  const position = text.slice(start, end).search(PART_OF_BLOCK);
  if (position >= 0) throw refusal(name, damaged(lineAt(text, start + position)));
}

/** A `#` before a BEGIN hides the block from OpenSSL, so its authority must not be trusted here. */
function requireStartOfLine(name: Name, before: string, line: number): void {
  const prefix = before
    .split(/[\r\n]/)
    .at(-1)!
    .trim();
  // `cat` continues the line of an END if the first file lacks its last line end.
  if (prefix === '' || /-----END .*-$/.test(prefix)) return;
  throw refusal(name, `the BEGIN in line ${line} follows other text; remove that text`);
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length;
}

function damaged(line: number): string {
  const advice = 'copy it again, with its BEGIN and END lines';
  return `the block in line ${line} is truncated or damaged; ${advice}`;
}

const BLOCK = /-----BEGIN ([^-]+)-----([A-Za-z\d+/=\s]*)-----END \1-----/g;
const PART_OF_BLOCK = /-----(BEGIN|END)|BEGIN CERTIFICATE|(?<!\S)MI[A-Za-z\d+/=]{62,}(?!\S)/;
const ENCODINGS_BY_MARK: Record<string, string> = { fffe: 'utf-16le', feff: 'utf-16be' };
/** What joined files contain between their blocks: a byte order mark, and the end of a file from `copy`. */
const MARKS = /[\ufeff\x1a]/g;
const CONTROL = /[\0-\x08\x0e-\x1f\x7f]/;

const ENCRYPTED = 'the key is encrypted; decrypt it with `openssl pkey -in FILE -out NEW`';
/** What a text contains after a common mistake, and the reason for its refusal. */
const MISTAKES: [string, string][] = [
  ['\\n-----END ', 'its line ends were replaced by `\\n`; restore them'],
  ['Proc-Type: 4,ENCRYPTED', ENCRYPTED],
];
const NOT_ASCII = 'is not ASCII; save it in UTF-8, before you join it with other files';
const BINARY =
  'remove it, save the file in UTF-8, or convert DER or PKCS #12 with ' +
  '`openssl x509 -inform der`, `openssl pkey -inform der` or `openssl pkcs12 -nodes`';
const SWAPPED = 'the PEM text is of another kind; check that certificate and key are not swapped';
const OTHER_BLOCKS: [RegExp, string][] = [
  [/^PKCS7$/, 'is a PKCS #7 bundle; convert it with `openssl pkcs7 -print_certs -in FILE`'],
  [/^X509 CRL$/, 'is a revocation list, which hamok does not check; remove it'],
  [/REQUEST$/, 'is a request for a certificate; use the certificate that the authority has signed'],
  [/^/, 'is not a certificate; remove it, or use another file'],
];
