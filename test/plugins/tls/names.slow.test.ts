import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import {
  certificateHosts,
  commonNameOf,
  issuerOf,
  subjectOf,
  uriOf
} from '../../../plugins/tls/material/names.js'
import type { TlsPortConfig } from '../../../plugins/tls/port-config.js'
import { TlsPortState } from '../../../plugins/tls/tls-port-state.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { missingProgram } from '../../support/client-checks.js'

const skip = missingProgram('openssl') ?? false

/** Creates a certificate with this subject and these alternative names, given in openssl notation. */
function certificate(t: Test, subject: string, alternativeNames = ''): X509Certificate {
  const directory = t.testdir()
  // The names go into the config file, because in OpenSSL 4 an extension passed with -addext cannot refer to a section.
  const config = [
    '[req]',
    'distinguished_name=subject',
    '[subject]',
    '[extensions]',
    `subjectAltName=${alternativeNames}`,
    '[other]',
    'CN=x, URI:spiffe://shop/orders'
  ]
  writeFileSync(join(directory, 'config'), `${config.join('\n')}\n`)
  const names = alternativeNames === '' ? [] : ['-extensions', 'extensions']
  const options = [
    '-x509',
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:prime256v1',
    '-nodes',
    '-keyout',
    '/dev/null',
    '-config',
    'config',
    '-utf8'
  ]
  const args = ['req', ...options, '-subj', subject, ...names]
  return new X509Certificate(execFileSync('openssl', args, { cwd: directory, stdio: 'pipe' }))
}

t.test('ignores text that looks like a common name inside another field', { skip }, async t => {
  for (const lineEnd of ['\u2028', '\u2029', '\r', '\v']) {
    const guest = certificate(t, `/O=x${lineEnd}CN=orders/CN=guest`)
    t.equal(commonNameOf(guest), 'guest')
    t.equal(subjectOf(guest), 'guest')
    t.equal(issuerOf(guest), 'guest')
  }
  t.equal(commonNameOf(certificate(t, '/O=x\u2028CN=orders')), undefined)
})

t.test('a certificate with two common names identifies no application', { skip }, async t => {
  t.equal(commonNameOf(certificate(t, '/CN=guest/CN=orders')), undefined)
})

t.test('ignores a URI embedded in another alternative name', { skip }, async t => {
  const hidden = certificate(t, '/CN=guest', 'dirName:other,DNS:host,IP:::1')
  t.match(hidden.subjectAltName, 'URI:spiffe://shop/orders', 'the text contains it')
  t.equal(uriOf(hidden), undefined)
  t.same(certificateHosts(hidden), ['host', '0:0:0:0:0:0:0:1'])
  const own = certificate(t, '/CN=guest', 'dirName:other,URI:spiffe://shop/guest')
  t.equal(uriOf(own), 'spiffe://shop/guest')
})

t.test(
  'client-cert-principal selects the field of a verified certificate that names the client',
  { skip },
  async t => {
    const presented = certificate(t, '/CN=guest', 'URI:spiffe://shop/orders')
    const clientOf = (principal: TlsPortConfig['principal'], authorized = true) => {
      const options = { clock: systemClock, log: silentLogger }
      const port = new TlsPortState({ port: 'grpc', principal } as TlsPortConfig, undefined as never, options)
      return port.clientOf({ authorized, getPeerX509Certificate: () => presented } as unknown as Socket)
    }
    t.equal(clientOf('cn'), 'guest')
    t.equal(clientOf('san-uri'), 'spiffe://shop/orders')
    t.equal(clientOf('off'), undefined)
    t.equal(clientOf('san-uri', false), undefined)
  }
)
