import { hostname } from 'node:os'
import { type NamedCommand, UsageError } from '../../src/cli/index.js'
import type { CreatedCertificates } from './certificates/make-certificates.js'

const DEFAULT_DIRECTORY = 'certs'
const DEFAULT_DAYS = '397'

/** `myelin certs`: creates the certificates and keys that TLS needs in development. */
export const certsCommand: NamedCommand = {
  name: 'certs',
  group: 'Server',
  summary: 'create certificates for development',
  description:
    'The first run also creates the certificate authority (ca.pem) that signs the certificates. All nodes and clients must trust this CA. For each node, list all of its host names and addresses, separated by commas. Anyone with ca.key can issue valid certificates, so use your own CA in production.',
  isLocal: true,
  operands: {
    usage: '[nodes...]',
    description: 'nodes to create a certificate for, each as NAME[,NAME...]; default: this machine'
  },
  options: [
    {
      flags: '--client <names...>',
      description: 'create client certificates for these applications or users'
    },
    {
      flags: '-d, --directory <directory>',
      description: `output directory; default: ${DEFAULT_DIRECTORY}`
    },
    { flags: '--days <count>', description: `validity period in days; default: ${DEFAULT_DAYS}` }
  ],
  async run(given, { isJson }) {
    const nodes = given.operands.map(node => node.split(',').filter(name => name !== ''))
    const clients = given.list('client')
    // Imported lazily, because every CLI command loads this file.
    const { makeCertificates } = await import('./certificates/make-certificates.js')
    const created = makeCertificates({
      directory: given.text('directory') ?? DEFAULT_DIRECTORY,
      nodes: nodes.length + clients.length > 0 ? nodes : [[hostname()]],
      clients,
      days: wholeDays(given.text('days') ?? DEFAULT_DAYS)
    })
    return isJson ? `${JSON.stringify(created)}\n` : describe(created)
  }
}

function wholeDays(text: string): number {
  const days = Number(text)
  if (Number.isInteger(days) && days >= 1 && days <= 3650) return days
  throw new UsageError(`--days is "${text}"; expected an integer from 1 to 3650`)
}

/** Lists the new files, along with the properties and command-line options that use them. */
function describe({ authorityFile, isNewAuthority, nodes, clients }: CreatedCertificates): string {
  const isNew = isNewAuthority ? ' (new; distribute it to all nodes and clients)' : ''
  const ssl = 'axoniq.axonserver.ssl'
  return [
    `Authority: ${authorityFile}${isNew}`,
    ...nodes.flatMap(({ name, certificateFile, keyFile }) => [
      '',
      `# ${name}: for axonserver.properties`,
      `${ssl}.enabled=true`,
      `${ssl}.cert-chain-file=${certificateFile}`,
      `${ssl}.private-key-file=${keyFile}`,
      `${ssl}.internal-trust-manager-file=${authorityFile}`,
      'security.require-ssl=true',
      `server.ssl.certificate=${certificateFile}`,
      `server.ssl.certificate-private-key=${keyFile}`
    ]),
    ...clients.flatMap(({ name, certificateFile, keyFile }) => [
      '',
      `# ${name}: for myelin and curl`,
      `--cacert ${authorityFile} --cert ${certificateFile} --key ${keyFile}`
    ]),
    ''
  ].join('\n')
}
