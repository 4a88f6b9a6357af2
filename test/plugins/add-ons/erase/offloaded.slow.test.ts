import t from 'tap'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { filesWith } from '../../../support/files-with.js'
import { becomes } from '../../../support/retry.js'

const ADA = 'ada@plaintext.example'
const BOB = 'bob@plaintext.example'

t.test('tagged events are masked although only a SECONDARY has them', { timeout: 120_000 }, async t => {
  const cluster = new ClusterProcesses({ 'axoniq.axonserver.event.segment-size': '64KB' })
  t.teardown(() => cluster.remove())
  await cluster.form(['primary', 'secondary'], ['_admin'])
  const run = (command: string, ...args: string[]) =>
    cluster.succeed('primary', command, '-c', 'shop', ...args)
  const register = (customer: string, email: string, padding = '') =>
    run('append', 'Registered', JSON.stringify({ email, padding }), '--tag', `customer=${customer}`)
  const copiesOf = (text: string, node: string) => filesWith(cluster.directory(node), text)
  const hasEvent = (node: string) => copiesOf(ADA, node).some(file => file.endsWith('.events'))

  await run('register-context', '-n', 'primary', '--dcb', '-prop', 'event.retention-time=1ms')
  await cluster.settled('primary')
  await run('add-node-to-context', '-n', 'secondary', '-r', 'SECONDARY')
  await cluster.settled('primary')
  await register('7', ADA)
  await register('8', BOB)
  for (let i = 0; i < 3; i++) await register('9', '', 'x'.repeat(50_000))
  await becomes('the events are offloaded', () => ['primary', 'secondary'].map(hasEvent), [false, true])

  t.match(
    await run('erase', '--tag', 'customer=7', '--field', '$.email', '--yes'),
    /in 1 event .*Every member/s
  )
  t.strictSame([...copiesOf(ADA, 'primary'), ...copiesOf(ADA, 'secondary')], [])
  const [ada, bob] = (await run('export')).split('\n').filter(line => line.includes('Registered'))
  t.match(ada, /email\W+erased@example.invalid\W+padding/)
  t.match(bob, BOB)
})
