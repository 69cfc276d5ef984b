// The options and the events of each kind of collection.

import { invalid } from '../error.js';
import { optionalCodec, optionsOf, requireFunction, requireObject } from './arguments.js';

const BULK = ['maxOutboundMessageKeys', 'maxOutboundMessageValues'];
const READS = ['onUndecodable'];
const FUNCTIONS = ['equalValues', 'onUndecodable'];
const KEYED = ['mapId', 'keyCodec', 'valueCodec', 'equalValues', ...BULK];
const CHANGES = ['insert', 'update', 'remove', 'clear'];

/** The events of an emitter under the names that its `subscriptions` have for them. */
export const SUBSCRIPTION_EVENTS: Readonly<Record<string, string[]>> = {
  subscribed: ['added', 'add-peer'],
  unsubscribed: ['removed', 'remove-peer'],
  'metadata-updated': ['updated'],
};

/** The first option is the id. */
export const KINDS = {
  map: {
    noun: 'map',
    options: [...KEYED, 'baseMap', ...READS],
    events: [...CHANGES, 'expire', 'change'],
  },
  remoteMap: {
    noun: 'remote map',
    options: [...KEYED, 'remoteMap', 'noEvents'],
    events: [...CHANGES, 'change'],
  },
  queue: {
    noun: 'queue',
    options: ['queueId', 'codec', 'lengthOfBytesQueueKeys', ...BULK, ...READS],
    events: ['add', 'remove', 'empty', 'not-empty', 'clear'],
  },
  record: {
    noun: 'record',
    options: [
      'recordId',
      'payloadsCodec',
      'initialObject',
      'baseMap',
      'equalValues',
      ...BULK,
      ...READS,
    ],
    events: CHANGES,
  },
  emitter: {
    noun: 'emitter',
    options: ['emitterId', 'payloadsCodec', 'metadataCodec', 'autoClean', ...BULK],
    events: Object.entries(SUBSCRIPTION_EVENTS).flat(2),
  },
  lock: {
    noun: 'lock',
    options: ['lockId', 'permits', 'codec', ...READS],
    events: ['acquired', 'released'],
  },
  jobs: {
    noun: 'job queue',
    options: ['jobsId', 'codec', 'resultCodec'],
    events: ['pushed', 'completed', 'returned', 'failed'],
  },
  leases: { noun: 'leases', options: ['leasesId', 'codec', ...READS], events: ['opened', 'ended'] },
  schedule: {
    noun: 'schedule',
    options: ['scheduleId', 'keyCodec'],
    events: ['executed', 'failed'],
  },
};

export type Kind = keyof typeof KINDS;

/** Checks what the options of several kinds have in common, and returns the id. */
export function checkConfig(kind: Kind, given: object): string {
  const { noun, options } = KINDS[kind];
  const config = requireObject(`the options of the ${noun}`, given) as Record<string, unknown>;
  const id = config[options[0]!];
  if (typeof id !== 'string' || new TextEncoder().encode(id).length > 255) {
    throw invalid(options[0]!, 'a string of at most 255 bytes', id);
  }
  optionsOf(`the options of the ${noun} "${id}"`, config, [...options, 'requestTimeoutInMs']);
  for (const name of options.filter((name) => config[name] != null)) {
    const subject = `${name} of "${id}"`;
    if (FUNCTIONS.includes(name)) requireFunction(subject, config[name]);
    else if (/^(codec|(key|value|metadata|result)Codec)$/.test(name))
      optionalCodec(subject, config[name]);
  }
  return id;
}
