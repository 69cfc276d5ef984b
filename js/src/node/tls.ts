import { X509Certificate, constants, createPrivateKey } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import type { Value } from '../engine/values.js';
import { HamokError } from '../index.js';
import type { PortTlsConfig, TlsConfig } from './config.js';
import { type Certificate, certificatesIn, keyIn, refusal, toPem } from './pem.js';

/** The trust settings of OpenSSL that allow a certificate to verify servers and clients, in DER. */
const TRUSTED = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

const CERTIFICATE_BLOCK = /-----BEGIN [\w ]*CERTIFICATE-----[^-]*-----END [\w ]*-----/g;

/** Many proxies offer at most TLS 1.2. As in rustls, it has only ciphers with forward secrecy and AEAD. */
const PORT_OPTIONS: SecureContextOptions = {
  minVersion: 'TLSv1.2',
  ciphers: [
    'TLS_AES_256_GCM_SHA384',
    'TLS_CHACHA20_POLY1305_SHA256',
    'TLS_AES_128_GCM_SHA256',
    'ECDHE+AESGCM',
    'ECDHE+CHACHA20',
  ].join(':'),
  // Otherwise a client could repeat the handshake without a limit.
  secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
};

/** The checked certificates of a server. */
export class Certificates {
  readonly context: SecureContext;
  /** The role, subject, start and end of each certificate, for the warnings of the engine. */
  readonly validities: Value[][];
  readonly #options: SecureContextOptions;

  /** `host` is that of the server's address. */
  constructor(config: TlsConfig, host: string) {
    const [ca, chain] = [certificatesIn(config, 'ca'), certificatesIn(config, 'cert')];
    const { key, pem } = keyIn(config);
    const position = chain.findIndex(({ fields }) => fields.checkPrivateKey(key));
    if (position < 0) {
      const advice = 'use the key for which it was issued, and replace both when you renew them';
      throw invalid(`\`tls.key\` does not belong to the certificate in \`tls.cert\`; ${advice}`);
    }
    if (position > 0) {
      const cause = `since the key belongs to certificate ${position + 1}`;
      const advice = 'put that one first, followed by its issuers';
      throw refusal('cert', `the chain is in the wrong order, ${cause}; ${advice}`);
    }
    // Node.js also accepts a host name as the common name.
    const own = chain[0].fields;
    if (!own.subjectAltName && (isIP(host) || !own.checkHost(host))) {
      const advice = 'sign it again, for example with `openssl x509 -req -extfile FILE`';
      throw invalid(`\`tls.cert\` lacks the extension \`subjectAltName\` for ${host}; ${advice}`);
    }
    if (!ca.some(({ fields }) => fields.ca || fields.issuer === fields.subject)) {
      const advice = 'pass the issuer of `tls.cert`, which needs `basicConstraints=CA:true`';
      throw invalid(`\`tls.ca\` contains no authority; ${advice}`);
    }
    const cert = chain.map(({ fields }) => fields.toString()).join('');
    this.#options = { ca: ca.map(asAnchor), cert, key: pem, minVersion: 'TLSv1.3' };
    this.validities = [
      ...chain.map((it, i) => validityOf(i === 0 ? 'own' : 'intermediate', it)),
      ...ca.map((it) => validityOf('authority', it)),
    ];
    try {
      this.context = createSecureContext(this.#options);
    } catch (error) {
      const advice = 'issue them again with ECDSA, or with RSA of 2048 bits, and with SHA-256';
      throw invalid(
        `OpenSSL refuses \`tls.cert\` or \`tls.key\`: ${(error as Error).message}; ${advice}`,
      );
    }
  }

  /** Contains the key. Unlike a field, a getter is not printed. */
  get options(): SecureContextOptions {
    return this.#options;
  }
}

/** The checked certificate of the port for clients. */
export class PortCertificate {
  readonly context: SecureContext;
  readonly validities: Value[][];

  constructor(config: PortTlsConfig) {
    try {
      const cert = Buffer.from(config.cert);
      const key = Buffer.from(config.key);
      this.context = createSecureContext({ cert, key, ...PORT_OPTIONS });

      // OpenSSL only compares them if they have the same algorithm.
      if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
        throw new Error('the key does not belong to the first certificate');
      }
    } catch (error) {
      throw invalid(`OpenSSL refuses \`clients.tls\`: ${(error as Error).message}`);
    }
    this.validities = validitiesOfPort(config.cert);
  }
}

/** Takes a chain that OpenSSL has accepted for the port for clients. That skips what it cannot read. */
function validitiesOfPort(chain: TlsConfig['cert']): Value[][] {
  const blocks = Buffer.from(chain).toString().match(CERTIFICATE_BLOCK) ?? [];

  const validities: Value[][] = [];
  for (const pem of blocks) {
    const role = validities.length === 0 ? 'port' : 'port intermediate';
    try {
      validities.push(validityOf(role, { fields: new X509Certificate(pem), pem }));
    } catch {
      continue;
    }
  }
  return validities;
}

/**
 * OpenSSL only ends a chain at an intermediate authority that has trust settings. The option
 * `allowPartialTrustChain` would do the same, but listeners ignore it.
 */
function asAnchor({ fields, pem }: Certificate): string {
  if (!fields.ca || fields.issuer === fields.subject || pem.startsWith('-----BEGIN TRUSTED'))
    return pem;
  return toPem('TRUSTED CERTIFICATE', Buffer.concat([fields.raw, TRUSTED]).toString('base64'));
}

function validityOf(role: string, { fields }: Certificate): Value[] {
  const seconds = (date: string) => Math.max(0, Math.floor(Date.parse(date) / 1000) || 0);
  const subject = (fields.subject ?? '').replaceAll('\n', ', ');
  return [role, subject, seconds(fields.validFrom), seconds(fields.validTo)];
}

function invalid(message: string): HamokError {
  return new HamokError('InvalidConfig', message);
}
