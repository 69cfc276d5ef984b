// What follows from a survey. `tokio/src/identity/` has the same rules, and their reasons.
// Servers in both languages found a group together, so both must apply the same ones.

import { HamokError } from '../index.js';
import { describe, fingerprint, hasSeatOf, hasSeedsOf, isForeign, isInGroupOf } from './card.js';
import { isRunning, isSameProcess, isSameSet, type Card } from './card.js';
import type { Survey } from './survey.js';

export interface Plan {
  /** The nodes that the core may contact. */
  contacts: Card[];
  /** A member of the group to join. */
  member?: Card;
  /** The founders that this server publishes. */
  founders?: string[];
  mayFound?: boolean;
  problem?: HamokError | undefined;
}

/** Decides whether a server without a group joins one, founds one, or waits. */
export function planWithoutGroup(survey: Survey, mayBeFounder: boolean): Plan {
  const member = conflict(survey) ?? groupToJoin(survey);
  if (member instanceof HamokError) return { contacts: [], problem: member };
  if (member) {
    const contacts = survey.cards.filter((card) => isInGroupOf(card, member));
    const needs = `it needs a majority, and must reach this server at ${survey.me.address}`;
    return { contacts, member, problem: waiting(`the group of ${member.address}; ${needs}`) };
  }
  const problem = mayBeFounder ? obstacle(survey) : waiting('a seed that has a group');
  return problem ? { contacts: [], problem } : planFounding(survey);
}

/** Selects the members to contact. `isListed`: whether the group has a node as a member. */
export function planAsMember(survey: Survey, isListed: (card: Card) => boolean): Plan {
  const { me, cards } = survey;
  // A founder enters the group with its first message from another one.
  const contacts = cards.filter((it) => isInGroupOf(it, me) || (!it.hasGroup && isListed(it)));
  const silent = me.members.filter(([id]) => ![me, ...contacts].some((card) => card.id === id));
  const missing = silent.map(([, address]) => `; no reply from ${address}`).join('');
  const noLeader = me.profile?.hasLeader ? undefined : waiting(`a leader${missing}`);
  return { contacts, problem: conflict(survey) ?? secondGroup(me, survey.atSeeds) ?? noLeader };
}

/** Whether another process claims the seat or the address of this one. */
export function competes(me: Card, other: Card): boolean {
  return hasSeatOf(other, me) || other.address === me.address;
}

/** Returns the conflict with a process that has precedence over this one, or that runs as well. */
export function conflict({ me, cards }: Survey): HamokError | undefined {
  const other = cards.find((it) => competes(me, it) && (isRunning(it) || rank(it) > rank(me)));
  if (other?.address === me.address && !(me.hasGroup && hasSeatOf(other, me))) {
    const text = `this server and ${describe(other)} both advertise that address`;
    return new HamokError('SameAddress', `${text}; give each its own`);
  }
  // A member may reach a process that this one does not.
  const rival = other ? describe(other) : cards.find((it) => it.profile?.rival)?.profile?.rival;
  if (!rival) return undefined;
  const text = `${rival} also runs as member ${me.id}, so one of the two data folders is a copy`;
  return new HamokError('CopiedData', `${text}; start that server with an empty folder`);
}

export function secondGroup(me: Card, cards: Card[]): HamokError | undefined {
  const other = cards.find((card) => isForeign(card, me));
  const advice = 'empty the data folders of one group, or correct `seeds`';
  return other && new HamokError('SecondGroup', `${other.address} has another group; ${advice}`);
}

/** Returns the id of the silent member that a server without data succeeds, if it must have it. */
export function inheritedId(survey: Survey): string | undefined {
  const [{ me, cards }, member] = [survey, groupToJoin(survey)];
  if (!member || member instanceof HamokError) return undefined;
  const group = cards.filter((card) => isInGroupOf(card, member));
  // A leader of the first release only replaces a member by a server with the same id.
  const needsSameId = group.some((card) => !card.profile);
  const hasEnded = (id: string) => {
    const reports = group.flatMap((card) => card.profile?.disks ?? []).filter(([it]) => it === id);
    const hasDisks = group.some((card) => card.profile?.hasDisk);
    const hadDisk = reports.length > 0 ? reports.some(([, hasDisk]) => hasDisk) : hasDisks;
    return !me.profile?.hasDisk && !hadDisk;
  };
  const replies = (id: string) => cards.some((it) => it.id === id && !isForeign(it, member));
  const [id] = member.members.find(([id, address]) => address === me.address && !replies(id)) ?? [];
  return id !== undefined && (needsSameId || hasEnded(id)) ? id : undefined;
}

/** The core may found a group once all founders publish the same list of founders. */
function planFounding({ me, cards, atSeeds }: Survey): Plan {
  const isNamed = (id: string) =>
    atSeeds.some((card) => card.id === id || card.profile?.founders.includes(id));
  const others = cards.filter((card) => !card.hasGroup && isNamed(card.id));
  const founders = [...new Set([me, ...others].map((card) => card.id))];
  const agrees = ({ profile }: Card) => !profile || isSameSet(profile.founders, founders);
  const isAgreed = founders.length > 1 && others.every((it) => agrees(it) && isRunning(it));
  const problem = waiting('the founders to reach each other');
  // The core would join any group that a contact founds with others.
  return { contacts: isAgreed ? others : [], founders, mayFound: isAgreed && agrees(me), problem };
}

/** Returns why the seeds do not determine the founders. A silent seed may have a group. */
function obstacle(survey: Survey): HamokError | undefined {
  const { me, seeds, silentSeeds, failures } = survey;
  if (silentSeeds.length > 0) {
    const silent = silentSeeds.map((seed) => `${seed} (${failures.get(seed)?.message.trim()})`);
    return waiting(`${silent.join(', ')}; a new group needs all seeds, and joining needs one`);
  }
  const isShared = (card: Card) => seeds.length === 1 && hasSeedsOf(card, me) && isRunning(card);
  const isAmbiguous = (seed: string) =>
    survey.countAt(seed) > 1 || survey.atSeeds.length === 0 || survey.at(seed).some(isShared);
  const seed = survey.otherSeeds.find(isAmbiguous);
  if (!seed) return undefined;
  const text = `there is no group yet, and the seed ${seed} may lead to any number of servers`;
  return new HamokError('UnknownSize', `${text}; list the address of each server in \`seeds\``);
}

/** Returns a member of the group to join, or why this server must not join. */
function groupToJoin(survey: Survey): Card | HamokError | undefined {
  const members = survey.deployment.filter((card) => card.hasGroup);
  const [first] = members;
  if (!first) return undefined;
  const other = members.find((card) => isForeign(card, first));
  if (!other && members.some((member) => confirmsSeeds(survey, member))) return first;
  const reason = other
    ? `${other.address} belongs to another group`
    : 'it lists other seeds, so another deployment may have reused that address';
  const advice = 'start the other seeds, or correct `seeds` or `cluster`';
  return new HamokError('WrongGroup', `not joining ${first.address}: ${reason}; ${advice}`);
}

/** One common address proves nothing, since it may have been reused. A second one confirms. */
function confirmsSeeds(survey: Survey, member: Card): boolean {
  const theirs = member.profile?.seeds ?? [];
  const lists = (address: string) => theirs.includes(fingerprint(address));
  const isKnown = (address: string) =>
    lists(address) ||
    member.members.some(([, known]) => known === address) ||
    survey.at(address).some((card) => isInGroupOf(card, member));
  const leads = (seed: string) => survey.at(seed).some((card) => isSameProcess(card, member));
  const leading = survey.otherSeeds.filter(leads);
  const further = survey.otherSeeds.filter((seed) => !leads(seed));
  if (theirs.length === 0 || [survey.me.address, ...further].some(isKnown)) return true;
  const listsItself = [member.address, ...leading].some(lists);
  // It has founded its group alone, which is right unless a silent seed has another one.
  if (listsItself && theirs.length === 1) return survey.silentSeeds.length === 0;
  const isDisjoint = !listsItself && survey.seeds.length > leading.length;
  return !isDisjoint && further.every((seed) => survey.own.has(seed));
}

/** Of two processes that are starting, the one with the higher rank continues. */
function rank({ profile }: Card): bigint {
  if (!profile) return 0n;
  const { isRunning, starts, isAtStoredAddress, process } = profile;
  const fields = [isRunning, starts, isAtStoredAddress, process];
  return fields.reduce<bigint>((rank, field) => (rank << 64n) | BigInt(field), 0n);
}

function waiting(what: string): HamokError {
  return new HamokError('Waiting', `waiting for ${what}`);
}
