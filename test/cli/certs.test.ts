import { X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { runMyelin } from '../support/command-line.js'

t.test('myelin certs creates a CA and certificates for nodes and clients', async t => {
  const directory = t.testdir()
  const made = await runMyelin(
    ['certs', 'node-1.example.com,10.0.0.1', 'node-2', '--client', 'orders'],
    directory
  )
  t.match(made, {
    exitCode: 0,
    errors: '',
    output: /cert-chain-file=certs[\\/]node-1\.example\.com\.pem/
  })
  const files = ['ca', 'node-1.example.com', 'node-2', 'orders'].flatMap(name => [
    `${name}.key`,
    `${name}.pem`
  ])
  t.strictSame(readdirSync(join(directory, 'certs')).sort(), files.sort())
  const read = (name: string) => new X509Certificate(readFileSync(join(directory, 'certs', `${name}.pem`)))
  const authority = read('ca')
  t.ok(authority.ca && authority.verify(authority.publicKey))
  for (const name of ['node-1.example.com', 'node-2', 'orders'])
    t.ok(read(name).checkIssued(authority) && read(name).verify(authority.publicKey), name)
  const node = read('node-1.example.com')
  t.ok(node.checkHost('node-1.example.com') && node.checkHost('localhost') && node.checkIP('10.0.0.1'))
  t.notOk(node.checkHost('node-2'))
  t.equal(statSync(join(directory, 'certs', 'ca.key')).mode & 0o777, 0o600)

  const again = await runMyelin(['certs', 'node-2'], directory)
  t.match(again, { exitCode: 0, output: /^Authority: certs.ca\.pem\n/ })
  t.equal(read('ca').serialNumber, authority.serialNumber, 'the existing CA is reused')
  t.ok(read('node-2').checkIssued(authority))
  t.match(await runMyelin(['certs', '--days', '0'], directory), {
    exitCode: 64,
    errors: /--days is "0"/
  })
})
