// The origins of pages (RFC 6454). A browser lets any page open a WebSocket to any server, with that server's cookies.

/** Where a request has arrived. */
interface Destination {
  /** The header `Host`. */
  readonly host: string;
  readonly hasTls: boolean;
}

/** Returns whether a page comes from the server to which it connects. */
export function isOwnOrigin(origin: string, { host, hasTls }: Destination): boolean {
  // A proxy may have ended TLS, so this needs no `hasTls`.
  if (origin === originOf(`https://${host}`)) return true;

  // Beyond loopback, the network can forge a page without TLS, and any site can point its name here (DNS rebinding).
  return !hasTls && LOOPBACK_HOST.test(host) && origin === originOf(`http://${host}`);
}

/** Returns whether a browser could send exactly this text as the origin of a site. */
export function isOrigin(text: unknown): boolean {
  return typeof text === 'string' && !text.includes('*') && originOf(text) === text;
}

/** Unlike `URL.origin`, it also works for the schemes of apps and browser extensions. */
function originOf(url: string): string | undefined {
  try {
    const { protocol, host } = new URL(url);
    return host ? `${protocol}//${host}` : undefined;
  } catch {
    return undefined;
  }
}

const LOOPBACK_HOST = /^(([\w-]+\.)*localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/;
