// Gives guests their names and tokens. In your program, the login of your users does that.

import { createHmac, randomBytes } from 'node:crypto';

/** The key of the signatures. The servers have it, too. */
export const SECRET = process.env.ROOMS_SECRET ?? randomBytes(32).toString('hex');

const ANIMALS = 'Otter Heron Lynx Badger Puffin Gecko Ibex Marten Raven Bison'.split(' ');
/** The limits of hamok apply to each name, so the number of names needs a limit, too. */
const MAX_GUESTS = 1000;
const names = new Map<string, string>();

export interface Login {
  name: string;
  /** Admits the guest to each server, until it expires. */
  token: string;
  /** Shows the workers who has written a message. Other guests never receive it. */
  proof: string;
}

/** Returns the name for the secret id of a tab, or `undefined` if there are too many guests. */
export function nameOf(tab: string): string | undefined {
  const count = names.size;
  if (!names.has(tab) && count < MAX_GUESTS) {
    const round = Math.floor(count / ANIMALS.length);
    names.set(tab, ANIMALS[count % ANIMALS.length] + (round > 0 ? ` ${round + 1}` : ''));
  }
  return names.get(tab);
}

/** The name must not contain a colon. */
export function login(name: string, seconds: number): Login {
  const sign = (text: string) => createHmac('sha256', SECRET).update(text).digest('hex');
  const claim = `${name}:${Date.now() + seconds * 1000}`;
  return { name, token: `${claim}:${sign(`token:${claim}`)}`, proof: sign(`author:${name}`) };
}
