import { backoff, isPage } from '../browser/protocol.js';
import type { Hamok, HamokError } from '../index.js';
import { isRunning, isSameSet, type Card } from './card.js';
import { planAsMember, planWithoutGroup } from './identity.js';
import type { Server } from './server.js';
import type { Survey } from './survey.js';

/** The longest time between surveys without a leader, and the time between those with one. */
const MAX_DELAY = 1000;
const INTERVAL = 5000;
/** A problem is reported when it has lasted this long, and then once per `REPETITION`. */
const PERSISTENCE = 2000;
const REPETITION = 60_000;

/** Surveys the servers while a node runs: finds its group and moved members, reports problems. */
export class Watch {
  /** The servers with which this one would found a group. */
  founders: string[] = [];
  #first: Survey | undefined;
  /** Set from `resume` to `pause`. Each timer has its own survey, which a later one outdates. */
  #timer: NodeJS.Timeout | undefined;
  #rounds = 0;
  #surveyedAt = 0;
  #problem = { message: '', reportAt: 0 };

  constructor(
    private readonly server: Server,
    private readonly hamok: Hamok,
    first: Survey,
  ) {
    this.#first = first;
  }

  resume(): void {
    if (this.#timer) return;
    this.#schedule();
    if (this.#first) this.#onSurvey(this.#first);
    this.#first = undefined;
    // This server may have a new address.
    for (const member of this.hamok.status.members) {
      if (!isPage(member)) this.server.endpoint.connect(member.peerId);
    }
  }

  pause(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Shortens the next delays, since the servers are about to agree. */
  hurry(): void {
    this.#rounds = 0;
  }

  #schedule(): void {
    const run = async () => {
      const { hasLeader, isAtStoredAddress } = this.server.card().profile ?? {};
      const isDue = performance.now() - this.#surveyedAt >= INTERVAL;
      const survey = !hasLeader || !isAtStoredAddress || isDue ? await this.server.survey() : null;
      if (this.#timer !== timer) return;
      this.#schedule();
      if (survey) this.#onSurvey(survey);
    };
    const timer = (this.#timer = setTimeout(run, backoff(this.#rounds++, MAX_DELAY)));
  }

  #onSurvey(survey: Survey): void {
    const { hamok, server } = this;
    const { members, groupId, leaderId } = hamok.status;
    this.#surveyedAt = performance.now();
    // The plan would be that of a server without a group.
    if (groupId !== undefined && !survey.me.hasGroup) return;
    const isListed = ({ id, profile }: Card) =>
      members.some((member) => member.peerId === id && member.incarnation === profile?.data);
    const plan = survey.me.hasGroup
      ? planAsMember(survey, isListed)
      : planWithoutGroup(survey, !server.config.onlyFollower);
    const cards = plan.contacts.filter((card) => isRunning(card) && card.id !== survey.me.id);
    for (const card of cards) {
      // If two claim a seat, the endpoint decides when they connect.
      const isUnique = !cards.some((other) => other !== card && other.id === card.id);
      if (isUnique) server.network.addresses.learn(card);
    }
    // The leader may not have replied in time.
    const named = plan.member?.members.map(([id]) => id) ?? [];
    const contacts = [...new Set([...cards.map((card) => card.id), ...named])].sort();
    // A server without other seeds founds its group by itself.
    if (!survey.me.hasGroup && survey.otherSeeds.length === 0) return;
    if (!survey.me.hasGroup || contacts.length > 0) {
      hamok.setContacts(contacts, plan.mayFound === true && contacts.length > 0);
    }
    // After `setContacts`: the core must not found a group with a list that is withdrawn.
    if (!isSameSet(this.founders, plan.founders ?? [])) this.hurry();
    this.founders = plan.founders ?? [];
    if (leaderId === undefined) contacts.forEach((id) => server.endpoint.connect(id));
    server.updateMembers(hamok);
    this.#report(plan.problem);
  }

  #report(problem: HamokError | undefined): void {
    const [now, message] = [performance.now(), problem?.message ?? ''];
    if (message !== this.#problem.message) {
      this.#problem = { message, reportAt: now + PERSISTENCE };
    } else if (problem && now >= this.#problem.reportAt) {
      this.#problem.reportAt = now + REPETITION;
      this.server.report(problem);
    }
  }
}
