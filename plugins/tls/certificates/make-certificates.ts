import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { canonicalHost, reasonOf } from '../../../src/kernel/index.js'
import { type IssuedCertificate, issueCertificate } from './issue.js'

export interface DevCertificateOptions {
  readonly directory: string
  /** The host names and addresses of each node, with the primary name first. */
  readonly nodes: readonly (readonly string[])[]
  readonly clients: readonly string[]
  readonly days: number
}

export interface CreatedCertificates {
  readonly authorityFile: string
  /** Whether the CA was created by this call. */
  readonly isNewAuthority: boolean
  readonly nodes: readonly CreatedCertificate[]
  readonly clients: readonly CreatedCertificate[]
}

export interface CreatedCertificate {
  readonly name: string
  readonly certificateFile: string
  readonly keyFile: string
}

const AUTHORITY_DAYS = 3650
/** Loopback names, which every node certificate includes. */
const LOOPBACK_HOSTS = ['localhost', '127.0.0.1', '::1']

/** Writes development certificates. The first call also creates the CA, which later calls reuse. */
export function makeCertificates(request: DevCertificateOptions): CreatedCertificates {
  const { directory, nodes, clients, days } = request
  const nowMs = Date.now()
  mkdirSync(directory, { recursive: true })
  const authorityFiles = filesOf(directory, 'ca')
  const known = readAuthority(authorityFiles)
  const authority =
    known ??
    issueCertificate({
      name: 'Myelin development CA',
      hosts: [],
      use: 'authority',
      days: AUTHORITY_DAYS,
      nowMs
    })
  if (known === undefined) write(authorityFiles, authority)
  const make = (name: string, hosts: readonly string[], use: 'node' | 'client'): CreatedCertificate => {
    const files = filesOf(directory, name)
    write(files, issueCertificate({ name, hosts, use, days, nowMs }, authority))
    return { name, ...files }
  }
  return {
    authorityFile: authorityFiles.certificateFile,
    isNewAuthority: known === undefined,
    nodes: nodes.map(hosts =>
      make(hosts[0]!, [...new Set([...hosts.map(canonicalHost), ...LOOPBACK_HOSTS])], 'node')
    ),
    clients: clients.map(name => make(name, [], 'client'))
  }
}

type Files = Omit<CreatedCertificate, 'name'>

function filesOf(directory: string, name: string): Files {
  const base = join(directory, name.replace(/[^\w.-]/g, '_'))
  return { certificateFile: `${base}.pem`, keyFile: `${base}.key` }
}

/**
 * Reads the CA, or returns undefined if there is none. An incomplete or expired CA causes an error and is not replaced, because no
 * existing node or client would trust a new one.
 */
function readAuthority({ certificateFile, keyFile }: Files): IssuedCertificate | undefined {
  if (!existsSync(certificateFile) && !existsSync(keyFile)) return undefined
  try {
    const issued = { certificate: readFileSync(certificateFile, 'utf8'), key: readFileSync(keyFile, 'utf8') }
    const certificate = new X509Certificate(issued.certificate)
    if (!certificate.checkPrivateKey(createPrivateKey(issued.key)))
      throw new Error('the key does not match the certificate')
    if (Date.parse(certificate.validTo) < Date.now())
      throw new Error(`the certificate expired on ${certificate.validTo}`)
    return issued
  } catch (error) {
    throw new Error(
      `Cannot use ${certificateFile} and ${keyFile} as a CA: ${reasonOf(error)}. Remove both files to create a new CA, then configure all nodes and clients to trust it`
    )
  }
}

/** Replaces each file atomically, because a server may be reading it. */
function write({ certificateFile, keyFile }: Files, { certificate, key }: IssuedCertificate): void {
  for (const [file, content, mode] of [
    [keyFile, key, 0o600],
    [certificateFile, certificate, 0o644]
  ] as const) {
    const incomplete = `${file}.new`
    writeFileSync(incomplete, content, { mode })
    renameSync(incomplete, file)
  }
}
