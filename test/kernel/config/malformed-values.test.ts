import t, { type Test } from 'tap'
import { checkConfiguration } from '../../../src/kernel/config/index.js'

const PREFIX = 'axoniq.axonserver'
const check = (t: Test, line: string) =>
  checkConfiguration({ argv: [], env: {}, cwd: t.testdir({ 'axonserver.properties': line }) })

t.test('detects a property that is on the same line as the previous value', async t => {
  for (const [name, value, lost] of [
    ['autocluster.first', `node-1:8224${PREFIX}.autocluster.contexts=a,b`, `${PREFIX}.autocluster.contexts`],
    ['autocluster.contexts', 'a,b server.port = 1', 'server.port'],
    ['name', 'aAXONIQ_AXONSERVER_HOSTNAME=b', `${PREFIX}.hostname`],
    ['accesscontrol.token', 'hidden==management.server.port=1', 'management.server.port']
  ]) {
    const { text, exitCode } = check(t, `${PREFIX}.${name}=${value}`)
    t.equal(exitCode, 1)
    t.match(text, `The value of ${PREFIX}.${name} (axonserver.properties:1) contains the property ${lost}.`)
    t.notMatch(text, 'hidden')
  }
})

t.test('other values may contain equals signs', async t => {
  for (const line of [
    `${PREFIX}.accesscontrol.enabled=true\n${PREFIX}.accesscontrol.token=a.b_c==`,
    'info.app.description=with server.port=1'
  ])
    t.equal(check(t, line).exitCode, 0, line)
})

t.test('autocluster.first must be a valid address', async t => {
  t.match(check(t, `${PREFIX}.autocluster.first=host:port`), {
    exitCode: 1,
    text: /expected host, host:port/
  })
})
