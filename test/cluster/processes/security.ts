import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { credentials } from '@grpc/grpc-js'
import type { AdminClientOptions } from '../../../src/cli/commands/admin/admin-client.js'
import type { ConnectOptions } from '../../../src/client/entry.js'
import { allowAddresses } from '../../../src/client/grpc/tls-credentials.js'
import type { Credentials } from '../../support/bytes-client.js'
import { TestAuthority } from '../../support/certificates.js'

const ACCESS = 'axoniq.axonserver.accesscontrol'
const SSL = 'axoniq.axonserver.ssl'
const CLIENT_TOKEN = 'the-token-of-the-clients'
const ADMIN_TOKEN = 'the-token-of-the-operators'

/** Node properties and caller credentials for a cluster with TLS on every port, mTLS between the nodes, and access control. */
export class Security {
  readonly #directory = mkdtempSync(join(tmpdir(), 'myelin-certs-'))
  readonly #authority = new TestAuthority(this.#directory)
  /** Shared by all nodes, because they run on the same host. */
  readonly properties: Readonly<Record<string, string>>
  readonly client: Credentials
  readonly clientOptions: ConnectOptions
  readonly operator: Pick<AdminClientOptions, 'tls' | 'token'>

  constructor() {
    const { certificate, key } = this.#authority.write('node')
    this.properties = {
      [`${SSL}.enabled`]: 'true',
      [`${SSL}.cert-chain-file`]: certificate,
      [`${SSL}.private-key-file`]: key,
      [`${SSL}.internal-client-auth`]: 'require',
      [`${SSL}.internal-trust-manager-file`]: this.#authority.file,
      'security.require-ssl': 'true',
      'server.ssl.certificate': certificate,
      'server.ssl.certificate-private-key': key,
      [`${ACCESS}.enabled`]: 'true',
      [`${ACCESS}.internal-token`]: 'the-common-token-of-all-nodes',
      [`${ACCESS}.token`]: CLIENT_TOKEN,
      [`${ACCESS}.admin-token`]: ADMIN_TOKEN
    }
    const ca = Buffer.from(this.#authority.issued.certificate)
    this.client = { channel: allowAddresses(credentials.createSsl(ca)), token: CLIENT_TOKEN }
    this.clientOptions = { tls: { ca }, token: CLIENT_TOKEN }
    this.operator = { tls: { ca, rejectUnauthorized: true }, token: ADMIN_TOKEN }
  }

  /** The certificate file of the CA, for `--cacert`. */
  get authorityFile(): string {
    return this.#authority.file
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
