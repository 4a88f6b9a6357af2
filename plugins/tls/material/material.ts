import type { X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { reasonOf } from '../../../src/kernel/index.js'
import type { KeyPairFiles, TlsPortConfig } from '../port-config.js'
import { type ConfiguredFile, readConfiguredFile, UnusableFileError } from './configured-file.js'
import { checkKeyPair, expiryMs, formatDate, type KeyPair } from './key-pair.js'
import { openKeyStore } from './key-store.js'
import { certificateHosts, issuerOf, matchesHost, subjectOf } from './names.js'
import { parsePemCertificates, parsePemKey } from './pem.js'

/** A port's certificate, key and trusted CAs, loaded from its files and validated. */
export interface TlsMaterial {
  /** The file contents that this material was loaded from. */
  readonly files: FileContents
  /** The options for TLS servers. */
  readonly context: SecureContextOptions
  /** A secure context created from the same options, for outgoing connections. */
  readonly secure: SecureContext
  readonly certificate: X509Certificate
  /** The certificates that the port sends along with its own. */
  readonly intermediates: readonly X509Certificate[]
  /** The trusted CA that issued the port's own chain, if any. Of several such CAs, the one that expires last. */
  readonly issuingAuthority: X509Certificate | undefined
  /** The trusted CA that expires last. Undefined if the public CAs are trusted. */
  readonly authority: X509Certificate | undefined
  /** Likely misconfigurations that do not prevent startup. */
  readonly warnings: readonly string[]
}

export type FileContents = ReadonlyMap<ConfiguredFile, Buffer>

/** Reads a port's files sequentially, so that an error always names the first unusable file. */
export async function readTlsFiles({ pair, trust }: TlsPortConfig): Promise<FileContents> {
  const own = pair.kind === 'pem' ? [pair.chain, pair.key] : [pair.store]
  const contents = new Map<ConfiguredFile, Buffer>()
  for (const file of trust === undefined ? own : [...own, trust])
    contents.set(file, await readConfiguredFile(file))
  return contents
}

/** Parses and validates a port's files. Throws `UnusableFileError` if one is unusable. */
export async function parseTlsMaterial(
  config: TlsPortConfig,
  files: FileContents,
  nowMs: number
): Promise<TlsMaterial> {
  const { pair, purpose } = config
  const { warnings, ...policy } = config.policy
  const [chainFile, keyFile] = pair.kind === 'pem' ? [pair.chain, pair.key] : [pair.store, pair.store]
  const opened = await openPair(pair, files)
  checkKeyPair(opened, { chainFile, keyFile, purpose, nowMs })
  const authorities = trustOf(config, files, nowMs)
  const context: SecureContextOptions = {
    key: opened.key.export({ type: 'pkcs8', format: 'pem' }),
    cert: opened.chain.map(certificate => certificate.toString()).join(''),
    ...policy,
    // As in Java and curl, trusting the issuing CA is enough. Its root CA need not be in the trust file.
    allowPartialTrustChain: true,
    ...(authorities && { ca: authorities.map(certificate => certificate.toString()) })
  }
  const secure = secureContext(context, chainFile)
  return {
    files,
    context,
    secure,
    certificate: opened.chain[0]!,
    intermediates: opened.chain.slice(1),
    issuingAuthority: authorities?.find(authority => opened.chain.some(one => one.checkIssued(authority))),
    authority: authorities?.[0],
    warnings: [...warnings, ...warningsOf(config, opened, nowMs)]
  }
}

async function openPair(pair: KeyPairFiles, files: FileContents): Promise<KeyPair> {
  if (pair.kind === 'keyStore') return openKeyStore(pair.store, files.get(pair.store)!)
  const chain = parsePemCertificates(pair.chain, files.get(pair.chain)!)
  return { key: parsePemKey(pair.key, files.get(pair.key)!), chain }
}

/** Returns the trusted CAs, latest expiry first. */
function trustOf(
  { trust }: TlsPortConfig,
  files: FileContents,
  nowMs: number
): readonly X509Certificate[] | undefined {
  if (trust === undefined) return undefined
  const authorities = [...parsePemCertificates(trust, files.get(trust)!)].sort(
    (a, b) => expiryMs(b) - expiryMs(a)
  )
  const last = expiryMs(authorities[0]!)
  if (last < nowMs)
    throw new UnusableFileError(
      trust,
      `contains only expired certificates; the last one expired on ${formatDate(last)}`,
      "Add your CA's current certificate to the file"
    )
  return authorities
}

/** Throws if OpenSSL rejects the certificate, for example because its key is too short. */
function secureContext(context: SecureContextOptions, chainFile: ConfiguredFile): SecureContext {
  try {
    return createSecureContext(context)
  } catch (error) {
    throw new UnusableFileError(
      chainFile,
      `cannot be used: ${reasonOf(error)}`,
      'Use a certificate with an RSA key of at least 2048 bits, or with an EC key'
    )
  }
}

function warningsOf(
  { host, hostProperty }: TlsPortConfig,
  { chain }: KeyPair,
  nowMs: number
): readonly string[] {
  const [own, ...issuers] = chain as [X509Certificate, ...X509Certificate[]]
  const warnings: string[] = []
  if (!matchesHost(own, host))
    warnings.push(
      `The certificate is for ${certificateHosts(own).join(', ') || 'no host'}, but this node advertises ${host}, so clients and peers will reject it. Issue a certificate that includes ${host}, or set axoniq.axonserver.${hostProperty} to a name in the certificate`
    )
  for (const [index, issuer] of issuers.entries()) {
    if (expiryMs(issuer) < nowMs)
      warnings.push(
        `The chain contains a certificate for ${subjectOf(issuer)} that expired on ${formatDate(issuer.validTo)}`
      )
    if (!chain[index]!.checkIssued(issuer))
      warnings.push(
        `The certificate of ${subjectOf(chain[index]!)} was issued by ${issuerOf(chain[index]!)}, but the next certificate in the chain is for ${subjectOf(issuer)}. Some clients reject a chain that is out of order`
      )
  }
  return warnings
}
