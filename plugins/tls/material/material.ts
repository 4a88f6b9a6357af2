import type { X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { reasonOf } from '../../../src/kernel/index.js'
import type { PairFiles, PortPlan } from '../port-plan.js'
import { checkPair, dayOf, endOf, type KeyPair } from './key-pair.js'
import { openKeyStore } from './key-store.js'
import { type NamedFile, readNamedFile, UnusableFileError } from './named-file.js'
import { isFor, issuerOf, namesOf, subjectOf } from './names.js'
import { pemCertificates, pemKey } from './pem.js'

/** Certificate, key and trusted authorities of a port, read from its files and checked. */
export interface Material {
  /** The contents of its files. */
  readonly files: FileContents
  /** For servers. */
  readonly context: SecureContextOptions
  /** The same, for outgoing connections. */
  readonly secure: SecureContext
  readonly certificate: X509Certificate
  /** The trusted authority that expires last. Undefined: the public authorities are trusted. */
  readonly authority: X509Certificate | undefined
  /** Probable mistakes that do not stop the start. */
  readonly warnings: readonly string[]
}

export type FileContents = ReadonlyMap<NamedFile, Buffer>

/** In turn: if several files cannot be used, the error always names the first. */
export async function readFiles({ pair, trust }: PortPlan): Promise<FileContents> {
  const own = pair.kind === 'pem' ? [pair.chain, pair.key] : [pair.store]
  const contents = new Map<NamedFile, Buffer>()
  for (const file of trust === undefined ? own : [...own, trust])
    contents.set(file, await readNamedFile(file))
  return contents
}

/** Throws UnusableFileError if a file cannot be used. */
export async function materialOf(plan: PortPlan, files: FileContents, nowMs: number): Promise<Material> {
  const { pair, purpose } = plan
  const { warnings, ...policy } = plan.policy
  const [chainFile, keyFile] = pair.kind === 'pem' ? [pair.chain, pair.key] : [pair.store, pair.store]
  const opened = await openPair(pair, files)
  checkPair(opened, { chainFile, keyFile, purpose, nowMs })
  const authorities = trustOf(plan, files, nowMs)
  const context: SecureContextOptions = {
    key: opened.key.export({ type: 'pkcs8', format: 'pem' }),
    cert: opened.chain.map(certificate => certificate.toString()).join(''),
    ...policy,
    // A trust file with the issuing authority alone is enough, as for Java and curl.
    allowPartialTrustChain: true,
    ...(authorities && { ca: authorities.map(certificate => certificate.toString()) })
  }
  const secure = secureContext(context, chainFile)
  return {
    files,
    context,
    secure,
    certificate: opened.chain[0]!,
    authority: authorities?.[0],
    warnings: [...warnings, ...warningsOf(plan, opened, nowMs)]
  }
}

async function openPair(pair: PairFiles, files: FileContents): Promise<KeyPair> {
  if (pair.kind === 'keyStore') return openKeyStore(pair.store, files.get(pair.store)!)
  const chain = pemCertificates(pair.chain, files.get(pair.chain)!)
  return { key: pemKey(pair.key, files.get(pair.key)!), chain }
}

/** The trusted authorities, sorted so that the one that expires last comes first. */
function trustOf(
  { trust }: PortPlan,
  files: FileContents,
  nowMs: number
): readonly X509Certificate[] | undefined {
  if (trust === undefined) return undefined
  const authorities = [...pemCertificates(trust, files.get(trust)!)].sort((a, b) => endOf(b) - endOf(a))
  const last = endOf(authorities[0]!)
  if (last < nowMs)
    throw new UnusableFileError(
      trust,
      `holds only certificates that have expired, the last on ${dayOf(last)}`,
      'Put the new certificate of your authority into it'
    )
  return authorities
}

/** Throws if OpenSSL refuses the certificate, for example because its key is too short. */
function secureContext(context: SecureContextOptions, chainFile: NamedFile): SecureContext {
  try {
    return createSecureContext(context)
  } catch (error) {
    throw new UnusableFileError(
      chainFile,
      `cannot be used: ${reasonOf(error)}`,
      'Make a certificate with an RSA key of at least 2048 bits, or an EC key'
    )
  }
}

function warningsOf({ host, hostProperty }: PortPlan, { chain }: KeyPair, nowMs: number): readonly string[] {
  const [own, ...issuers] = chain as [X509Certificate, ...X509Certificate[]]
  const warnings: string[] = []
  if (!isFor(own, host))
    warnings.push(
      `The certificate is for ${namesOf(own).join(', ') || 'no host'}, and others are told to connect to ${host}, so they will refuse it. Make one that names ${host}, or set axoniq.axonserver.${hostProperty} to a name that it has`
    )
  for (const [index, issuer] of issuers.entries()) {
    if (endOf(issuer) < nowMs)
      warnings.push(
        `The chain holds a certificate of ${subjectOf(issuer)} that has expired on ${dayOf(issuer.validTo)}`
      )
    if (!chain[index]!.checkIssued(issuer))
      warnings.push(
        `The certificate of ${subjectOf(chain[index]!)} is followed by that of ${subjectOf(issuer)}, and was issued by ${issuerOf(chain[index]!)}: some clients refuse a chain that is not in order`
      )
  }
  return warnings
}
