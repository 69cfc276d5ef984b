// The first frame in each direction, as in `tokio/src/network/handshake.rs`.

import { HamokError } from '../index.js';
import type { Card, Profile } from './card.js';
import { Reader, write } from './postcard.js';

/** A probe only checks which process replies. Unlike a search, it causes no further probe. */
export type Purpose = 'messages' | 'search' | 'probe';

export interface Hello {
  cluster: string;
  purpose: Purpose;
  visitor: Card;
}

export const MAX_ADDRESS_BYTES = 255;
const MAGIC = Buffer.from('hamok');
const VERSION = 1;
/** This side accepts bundles of envelopes, and no streams. */
const FEATURES = 2;
const { flag, list, number, option, text } = write;

export function encodeHello({ cluster, purpose, visitor }: Hello): Buffer {
  const { id, address, profile } = visitor;
  const hello = [text(cluster), number(id), text(address), flag(purpose !== 'messages')];
  return encode(hello, profile, purpose === 'probe');
}

export function encodeWelcome({ id, address, hasGroup, members, profile }: Card): Buffer {
  const addresses = list(members, ([id, address]) => [...number(id), ...text(address)]);
  return encode([[0], number(id), text(address), flag(hasGroup), addresses], profile);
}

export function encodeOtherCluster(expected: string, found: string): Buffer {
  return encode([[1, 0], text(expected), text(found)]);
}

/** Returns the reply to a hello of another version, or `undefined` if the frame is none. */
export function replyToOtherVersion(frame: Buffer): Buffer | undefined {
  return hasMagic(frame) && frame[MAGIC.length] !== VERSION ? encode([]) : undefined;
}

export function decodeHello(frame: Buffer): Hello {
  return decode(frame, (read) => {
    const [cluster, id, address, isSearch] = [read.text(), read.number(), read.text(), read.flag()];
    const [profile, isProbe] = readExtension(read);
    const visitor = { id, address, hasGroup: profile?.group !== undefined, members: [], profile };
    const purpose = isProbe ? 'probe' : isSearch ? 'search' : 'messages';
    return { cluster, purpose, visitor: checked(visitor) };
  });
}

export function decodeWelcome(frame: Buffer): Card {
  return decode(frame, (read) => {
    if (read.flag()) {
      read.number();
      throw new HamokError('Refused', `the cluster is "${read.text()}", not "${read.text()}"`);
    }
    const [id, address, hasGroup] = [read.number(), read.text(), read.flag()];
    const members = read.list((): [string, string] => [read.number(), read.text()]);
    return checked({ id, address, hasGroup, members, profile: readExtension(read)[0] });
  });
}

function encode(message: number[][], profile?: Profile, isProbe = false): Buffer {
  const progress = option(profile?.progress, (it) => [...number(it.index), ...flag(it.isReady)]);
  const extension = [option(profile, writeProfile), flag(isProbe), progress];
  return Buffer.from([...MAGIC, VERSION, ...message.flat(), FEATURES, ...extension.flat()]);
}

function writeProfile(it: Profile): number[] {
  const hasLostMajority = false;
  return [
    [number(it.process), number(it.pid), flag(it.isRunning), option(it.data, number)],
    [number(it.starts), flag(it.isAtStoredAddress), flag(it.hasDisk), option(it.group, number)],
    [flag(it.hasLeader), flag(hasLostMajority), list(it.seeds, number), list(it.founders, number)],
    [list(it.contacts, text), list(it.disks, ([id, disk]) => [...number(id), ...flag(disk)])],
    [option(it.rival, text)],
  ].flat(2);
}

function decode<T>(frame: Buffer, decodeBody: (read: Reader) => T): T {
  try {
    if (hasMagic(frame)) {
      const found = frame.readUInt8(MAGIC.length);
      if (found === VERSION) return decodeBody(new Reader(frame.subarray(MAGIC.length + 1)));
      throw new HamokError('Refused', `it uses version ${found} of the protocol, expected 1`);
    }
  } catch (error) {
    if (error instanceof HamokError) throw error;
  }
  throw new HamokError('Refused', 'it does not speak this protocol');
}

function readExtension(read: Reader): [Profile | undefined, boolean] {
  // Each feature of the other side is optional.
  if (!read.isEmpty) read.number();
  return read.isEmpty ? [undefined, false] : [read.option(() => readProfile(read)), read.flag()];
}

function readProfile(read: Reader): Profile {
  const start = {
    process: read.number(),
    pid: Number(read.number()),
    isRunning: read.flag(),
    data: read.option(read.number),
    starts: Number(read.number()),
    isAtStoredAddress: read.flag(),
    hasDisk: read.flag(),
    group: read.option(read.number),
    hasLeader: read.flag(),
  };
  read.flag(); // Whether it has lost its majority.
  return {
    ...start,
    seeds: read.list(read.number),
    founders: read.list(read.number),
    contacts: read.list(read.text),
    disks: read.list((): [string, boolean] => [read.number(), read.flag()]),
    rival: read.option(read.text),
  };
}

function checked(card: Card): Card {
  const fits = (address: string) => Buffer.byteLength(address) <= MAX_ADDRESS_BYTES;
  if (!fits(card.address)) throw new RangeError('an address is too long');
  return { ...card, members: card.members.filter(([, address]) => fits(address)) };
}

function hasMagic(frame: Buffer): boolean {
  return MAGIC.equals(frame.subarray(0, MAGIC.length));
}
