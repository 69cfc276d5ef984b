// The URLs to which a client may send its token.

/** Returns whether the network cannot read what is sent to this URL. */
export function isSafeUrl(url: string): boolean {
  return URL_WITH_TLS.test(url) || LOOPBACK_URL.test(url);
}

/** Returns the URL of an advertised address, if that is safe. It has TLS if any configured URL has. */
export function advertisedUrl(address: string, configured: readonly string[]): string | undefined {
  if (!HOST_AND_PORT.test(address)) return undefined;

  const hasTls = configured.some((url) => URL_WITH_TLS.test(url));
  const url = `${hasTls ? 'wss' : 'ws'}://${address}`;
  return isSafeUrl(url) ? url : undefined;
}

const URL_WITH_TLS = /^wss:\/\/./;
const LOOPBACK_URL = /^ws:\/\/(localhost|127(\.\d+){3}|\[::1\])(:\d+)?(\/|$)/;
const HOST_AND_PORT = /^([\w.-]+|\[[\da-f:.]+\]):\d+$/i;
