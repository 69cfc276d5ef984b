// Signs and checks the tokens of guests. In your program, the login of your users does that.

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';

/** The key of the signatures. The servers have it, too. */
export const SECRET = process.env.ROOMS_SECRET ?? randomBytes(32).toString('hex');

export interface Login {
  name: string;
  /** Admits the guest to each server, until it expires. */
  token: string;
}

/** The name must not contain a colon. */
export function login(name: string, seconds: number): Login {
  const claim = `${name}:${Date.now() + seconds * 1000}`;
  return { name, token: `${claim}:${sign(`token:${claim}`)}` };
}

/** Returns the guest of a valid token, and the time until the token expires. */
export function checkToken(token: string): { name: string; timeLeftInMs: number } | undefined {
  const [name = '', expiry, signature = ''] = token.split(':');
  const timeLeftInMs = Number(expiry) - Date.now();
  const isValid = isSigned(`token:${name}:${expiry}`, signature) && timeLeftInMs > 0;
  return isValid ? { name, timeLeftInMs } : undefined;
}

function isSigned(text: string, signature: string): boolean {
  const expected = Buffer.from(sign(text));
  const given = Buffer.from(signature);
  return given.length === expected.length && timingSafeEqual(given, expected);
}

function sign(text: string): string {
  return createHmac('sha256', SECRET).update(text).digest('hex');
}
