import t from 'tap'
import { HealthLog } from '../../../plugins/cluster/health-log.js'
import { type Logger, ManualClock, silentLogger } from '../../../src/kernel/index.js'
import { stagedCluster } from '../../support/staged-cluster.js'

function watched(...contexts: string[]) {
  const clock = new ManualClock()
  const administration = stagedCluster(clock)
  administration.form(...contexts)
  administration.addNode('node-2')
  const lines: string[] = []
  const note = (level: string) => (fields: object | string, message?: string) =>
    void lines.push(
      typeof fields === 'string' ? `${level} ${fields}` : `${level} ${message} ${JSON.stringify(fields)}`
    )
  const log = { ...silentLogger, info: note('info'), warn: note('warn'), error: note('error') } as Logger
  new HealthLog(administration, clock, log)
  const after = (seconds: number) => {
    for (let i = 0; i < seconds; i++) clock.advance(1000)
    return lines.splice(0)
  }
  after(1)
  return { administration, after }
}

t.test('the loss of a leader is logged with the contexts, then what to do, then the end', async t => {
  const { administration, after } = watched('orders')
  administration.connect('node-2', false)
  administration.disturb('orders', { leader: null })
  const [lost, ...others] = after(1)
  t.match(
    lost,
    /^warn no leader: appends on this node are blocked until it hears from one .*"contexts":"orders".*node-1/
  )
  t.same(others, [])
  const [broken, ...more] = after(10)
  t.match(broken, /^error Appends to orders are blocked\. node-2 is unreachable.*Start node-2 again/)
  t.same(more, [], 'once')
  t.equal(after(120).length, 2, 'and again every minute')
  administration.connect('node-2', true)
  administration.disturb('orders', { leader: 'node-2' })
  t.match(after(1), [
    /^info new leader .*"contexts":"orders","leader":"node-2"/,
    /^info appends are possible again .*"contexts":"orders","afterSeconds":13/
  ])
})

t.test('an election is no error, and many contexts are one line', async t => {
  const names = Array.from({ length: 200 }, (_, i) => `c${i}`)
  const { administration, after } = watched(...names)
  for (const name of names) administration.disturb(name, { leader: null })
  t.match(after(2), [/"contexts":"c0, c1, c10, .* and 190 more"/])
  for (const name of names) administration.disturb(name, { leader: 'node-2' })
  const lines = after(5)
  t.equal(lines.length, 1)
  t.match(lines[0], /^info new leader/)
})

t.test('what makes the next failure hurt is logged once, after the time of a restart', async t => {
  const { administration, after } = watched('orders')
  administration.connect('node-2', false)
  t.same(after(9), [])
  t.match(after(100), [/^warn node-2 is unreachable/])
})
