// When a client presents a further token on its open connection.
//
// It asks the program for one 10 s before its rights expire, or after half of their time if that is later. Until
// they are extended, it asks again after half of the remaining time.

/** The renewals of one connection. */
export class TokenRenewal {
  /** When to ask the program for a token. */
  askAt = Infinity;
  #expiresAt = 0;
  /** The token of the last `Renew`. */
  #sent: string | undefined;
  /** A token that the server has accepted without extending the rights. Each further check would have a cost. */
  #spent: string | undefined;

  /** `validFor` is infinite if the rights do not expire. */
  onAdmitted(now: number, validFor: number): void {
    // A renewal after half of the time doubles what is left. Less than half of that gain may be a rounding.
    const left = this.#timeLeft(now);
    this.#spent = validFor < left + left / 2 ? this.#sent : undefined;
    this.#sent = undefined;

    this.#expiresAt = validFor === Infinity ? 0 : now + validFor;
    this.#plan(now);
  }

  /** Returns whether the program is asked for a token now. */
  askIfDue(now: number): boolean {
    const isDue = this.askAt <= now;
    if (isDue) this.#plan(now);
    return isDue;
  }

  /** Returns whether this token is sent. */
  onToken(token: string): boolean {
    if (token === this.#spent) return false;

    this.#sent = token;
    return true;
  }

  #plan(now: number): void {
    const lead = Math.min(Math.floor(this.#timeLeft(now) / 2), LONGEST_LEAD);
    this.askAt = lead >= SHORTEST_LEAD ? this.#expiresAt - lead : Infinity;
  }

  #timeLeft(now: number): number {
    return Math.max(this.#expiresAt - now, 0);
  }
}

/** Enough to get a token, to send it on a slow link, and for the longest check. */
const LONGEST_LEAD = 10_000;
const SHORTEST_LEAD = 250;
