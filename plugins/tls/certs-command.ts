import { hostname } from 'node:os'
import type { NamedCommand } from '../../src/cli/index.js'
import type { CertificatesMade } from './certificates/make-certificates.js'

const DEFAULT_DIRECTORY = 'certs'
const DEFAULT_DAYS = '397'

/** `myelin certs`: everything that TLS needs, for development. */
export const certsCommand: NamedCommand = {
  name: 'certs',
  group: 'Server',
  summary: 'create certificates for development',
  description:
    'The first call also creates the authority (ca.pem) that issues them, and that all nodes and clients have to trust. For a node, give all names and addresses under which it is reached, separated by commas. Anyone who has ca.key can make valid certificates: for production, use an authority of your own.',
  isLocal: true,
  operands: {
    usage: '[nodes...]',
    description: 'create a certificate for each node, written as NAME[,NAME...]; default: this machine'
  },
  options: [
    { flags: '-c, --client <names...>', description: 'certificates for applications and people' },
    {
      flags: '-d, --directory <folder>',
      description: `directory for the files; default: ${DEFAULT_DIRECTORY}`
    },
    { flags: '--days <count>', description: `how long the certificates are valid; default: ${DEFAULT_DAYS}` }
  ],
  async run(given) {
    const nodes = given.operands.map(node => node.split(',').filter(name => name !== ''))
    const clients = given.list('client')
    // Loaded late, because every verb loads this file.
    const { makeCertificates } = await import('./certificates/make-certificates.js')
    return describe(
      makeCertificates({
        directory: given.text('directory') ?? DEFAULT_DIRECTORY,
        nodes: nodes.length + clients.length > 0 ? nodes : [[hostname()]],
        clients,
        days: wholeDays(given.text('days') ?? DEFAULT_DAYS)
      })
    )
  }
}

function wholeDays(text: string): number {
  const days = Number(text)
  if (Number.isInteger(days) && days >= 1 && days <= 3650) return days
  throw new Error(`--days is "${text}": write a whole number from 1 to 3650`)
}

/** Lists the new files, with the properties and options that use them. */
function describe({ authorityFile, isNewAuthority, nodes, clients }: CertificatesMade): string {
  const isNew = isNewAuthority ? ' (new: give it to all that connect)' : ''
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
