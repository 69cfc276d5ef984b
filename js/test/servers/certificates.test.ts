// Files with certificates, as tools and editors write them.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import { connect, createServer } from 'node:tls';
import { inspect, promisify } from 'node:util';
import { assertShared, portOf, scenario, until, type World } from './support.js';

/** `servers` is an intermediate authority of `root`. `cousin` has another intermediate one. */
const ISSUE = `set -e
new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=$1 \\
  -keyout $1.key -out $1.crt "\${@:2}"; }
sign() { new $1 -CA $2.crt -CAkey $2.key "\${@:3}"; }
leaf() { sign "$@" -addext basicConstraints=CA:false -addext subjectAltName=IP:127.0.0.1; }
new root; new foreign; sign servers root; sign others root; leaf server servers; leaf cousin others
cat others.crt root.crt >>cousin.crt`;

async function issue(world: World, commands = '') {
  const cwd = world.folder();
  mkdirSync(cwd);
  await promisify(execFile)('bash', ['-c', `${ISSUE}\n${commands}`], { cwd });
  const read = (name: string) => readFileSync(join(cwd, name));
  const own = { ca: read('servers.crt'), cert: read('server.crt'), key: read('server.key') };
  return { read, own };
}

/** Returns whether a server keeps a connection with this certificate open until it has read from it. */
async function accepts(address: string, own: { cert: Buffer; key: Buffer }): Promise<boolean> {
  const target = { host: '127.0.0.1', port: portOf(address), rejectUnauthorized: false };
  const socket = connect({ ...target, cert: own.cert, key: own.key }).on('error', () => {});
  // A server replies to the handshake of another version with its own.
  socket.write('\0\0\0\x06hamok\x07');
  return new Promise((resolve) => {
    socket.on('data', () => (resolve(true), socket.destroy())).on('close', () => resolve(false));
  });
}

scenario('an intermediate authority is trusted without its root', ['openssl'], async (world) => {
  const [[a, b, c, d], { read, own }] = [await world.addresses(), await issue(world)];
  const start = (address: string) => world.local({ address, seeds: [a, b], tls: own });
  await assertShared(...(await Promise.all([a, b].map(start))));

  const cousin = { cert: read('cousin.crt'), key: read('cousin.key') };
  assert.deepEqual([await accepts(a, own), await accepts(a, cousin)], [true, false]);
  let bytes = 0;
  const seed = createServer(cousin, (socket) => socket.on('data', (it) => (bytes += it.length)));
  world.defer(() => seed.close());
  await once(seed.listen(portOf(c), '127.0.0.1'), 'listening');
  const closed = new Promise((resolve) => seed.on('connection', (it) => it.on('close', resolve)));
  await world.local({ address: d, seeds: [c], tls: own });
  await closed;
  assert.equal(bytes, 0);
});

scenario('every authority of a file is used', ['openssl'], async (world) => {
  const [[address], { read, own }] = [await world.addresses(), await issue(world)];
  const [needed, other] = [`${own.ca}`, `${read('foreign.crt')}`];
  const both = Buffer.concat([own.key, own.cert]);
  for (const form of [
    (text: string) => Buffer.from(`\ufeff${text}`),
    (text: string) => Buffer.from(text.trimEnd()),
    (text: string) => Buffer.from(`\ufeff${text.trimEnd().replaceAll('\n', ' \r\n')} `),
    (text: string) => Buffer.from(text.replaceAll('\n', '\r')),
    (text: string) => Buffer.from(text.replaceAll('\n', '\n\n  ')),
    (text: string) => Buffer.from(text.replaceAll('\n', ' ')),
    (text: string) => Buffer.from(`# Zürich\n\nsubject=CN = x\n${text}\x1a`, 'latin1'),
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'),
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  ]) {
    for (const pair of [`${needed}|${other}`, `${other}|${needed}`]) {
      const ca = Buffer.concat(pair.split('|').map(form));
      const { hamok } = await world.local({ address, tls: { ca, cert: both, key: both } });
      assert.ok(await accepts(address, own), `${form}`);
      await hamok.close();
    }
  }
});

scenario('an error names the setting, the cause and the remedy', ['openssl'], async (world) => {
  const [address] = await world.addresses();
  const { read, own } = await issue(
    world,
    `openssl x509 -in servers.crt -outform der -out ca.der; cat root.crt ca.der >mixed
    openssl pkey -in server.key -outform der -out key.der
    openssl pkey -in server.key -aes128 -passout pass:secret -out encrypted
    openssl ec -in server.key -aes128 -passout pass:secret -out traditional
    openssl crl2pkcs7 -nocrl -certfile servers.crt | cat root.crt - >bundle
    openssl req -new -key server.key -subj /CN=server -out request
    openssl x509 -req -in request -CA servers.crt -CAkey servers.key -out bare
    sed '1s/^/#/' servers.crt | cat root.crt - >disabled
    sed '1d;$d' servers.crt | cat root.crt - >unmarked
    iconv -t UTF-16 root.crt | cat - servers.crt >appended
    iconv -t UTF-16LE servers.crt | cat root.crt - >wide
    sed '$d' servers.crt | cat - root.crt >unfinished
    sed 1d servers.crt | cat root.crt - >headless
    sed 3d servers.crt | cat root.crt - >shortened
    cat servers.crt server.crt >reversed; cat server.key cousin.key >keys
    base64 server.key >encoded; echo server.key >path; : >empty`,
  );
  for (const [name, file, message] of [
    ['ca', 'ca.der', /DER.*openssl x509 -inform der/],
    ['ca', 'mixed', /convert DER/],
    ['ca', 'bundle', /PKCS #7.*-print_certs/],
    ['ca', 'disabled', /follows other text.*remove/],
    ['ca', 'unmarked', /truncated.*copy it again/],
    ['ca', 'appended', /UTF-16, and line \d+ is not ASCII; save it in UTF-8/],
    ['ca', 'wide', /line \d+ has a control character.*save the file in UTF-8/],
    ['ca', 'unfinished', /line 1 is truncated.*copy it again/],
    ['ca', 'headless', /truncated.*copy it again/],
    ['ca', 'shortened', /damaged.*copy it again/],
    ['ca', 'server.crt', /no authority.*pass the issuer/],
    ['cert', 'request', /a request.*has signed/],
    ['cert', 'reversed', /wrong order.*put that one first/],
    ['cert', 'bare', /subjectAltName.*sign it again/],
    ['cert', 'empty', /is empty/],
    ['key', 'key.der', /DER.*openssl pkey -inform der/],
    ['key', 'encrypted', /is encrypted.*openssl pkey/],
    ['key', 'traditional', /is encrypted.*openssl pkey/],
    ['key', 'cousin.key', /does not belong.*use the key/],
    ['key', 'keys', /a second key.*keep only/],
    ['key', 'encoded', /base64.*decode/],
    ['key', 'path', /not its path/],
  ] as const) {
    const started = world.local({ address, tls: { ...own, [name]: read(file) } });
    await assert.rejects(started, { code: 'InvalidConfig', message }, file);
    const text = await started.then(String, inspect);
    assert.ok(text.includes(`tls.${name}`) && !text.includes(`${own.key}`.split('\n')[1]!), text);
  }
});

scenario('a server warns of certificates that end soon', ['openssl'], async (world) => {
  const [address] = await world.addresses();
  const { read } = await issue(world, 'new year -days 365; leaf month year -days 30');
  const tls = { ca: read('year.crt'), cert: read('month.crt'), key: read('month.key') };
  const now = Date.now;
  for (const [days, expected] of [
    [21, /^CertificateExpiring: .*this server "CN=month" expires in [89] days/],
    [31, /^CertificateExpired: .*"CN=month" expired/],
    [336, /^CertificateExpiring: .*authority "CN=year" expires in 2[89] days/],
  ] as const) {
    const clock = mock.method(Date, 'now', () => now() + days * 86_400_000);
    world.defer(() => clock.mock.restore());
    const { hamok, problems } = await world.local({ address, tls });
    const texts = () => problems.map(({ code, message }) => `${code}: ${message}`);
    await until(`${expected}`, () => texts().some((text) => expected.test(text)));
    assert.equal(texts().join().includes('CN=year'), days === 336);
    await hamok.waitUntilReady();
    await hamok.close();
    clock.mock.restore();
  }
});
