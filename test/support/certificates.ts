import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  type CertificateRequest,
  type IssuedCertificate,
  issueCertificate
} from '../../plugins/tls/certificates/make-certificates.js'

const DAY_MS = 24 * 60 * 60_000

/** A certificate authority for tests that writes the certificates it issues to files. */
export class TestAuthority {
  readonly issued: IssuedCertificate

  constructor(
    readonly directory: string,
    readonly name = 'ca'
  ) {
    this.issued = issueCertificate({
      name: `Authority ${name}`,
      hosts: [],
      use: 'authority',
      days: 10,
      nowMs: Date.now()
    })
    writeFileSync(this.file, this.issued.certificate)
  }

  get file(): string {
    return join(this.directory, `${this.name}.pem`)
  }

  issue(changes: Partial<CertificateRequest> = {}): IssuedCertificate {
    const request = {
      name: 'node',
      hosts: ['localhost', '127.0.0.1'],
      use: 'node',
      days: 100,
      nowMs: Date.now()
    }
    return issueCertificate({ ...request, ...changes } as CertificateRequest, this.issued)
  }

  /** Issues a certificate and writes it as `name.pem` and `name.key`. */
  write(name: string, changes: Partial<CertificateRequest> = {}): { certificate: string; key: string } {
    const issued = this.issue({ name, ...changes })
    const [certificate, key] = [join(this.directory, `${name}.pem`), join(this.directory, `${name}.key`)]
    writeFileSync(certificate, issued.certificate)
    writeFileSync(key, issued.key)
    return { certificate, key }
  }
}

/** A validity period that ended yesterday. */
export const past = { nowMs: Date.now() - 11 * DAY_MS, days: 10 }
/** A validity period that starts tomorrow. */
export const future = { nowMs: Date.now() + DAY_MS }
