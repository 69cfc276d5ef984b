// Makes this process behave like Node.js 20.5, which refuses abstract sockets.

import { Server } from 'node:net';

const { listen } = Server.prototype;
/** @type {(...args: any[]) => Server} */
Server.prototype.listen = function (...args) {
  // At the start of the process, this would mislead tsx.
  Object.defineProperty(process.versions, 'node', { value: '20.5.1' });
  if (args[0]?.path?.startsWith('\0')) throw Object.assign(new Error('EINVAL'), { code: 'EINVAL' });
  return listen.apply(this, args);
};
