import t from 'tap'
import { sanitizeDetails } from '../../src/access/audit-details.js'
import { AuditLog, rightsOfRoles } from '../../src/access/index.js'
import { createSettings } from '../../src/kernel/config/index.js'
import { ManualClock } from '../../src/kernel/index.js'
import { createLogger } from '../../src/kernel/logging/index.js'
import { recordingLogger } from '../support/audit-records.js'

const RECORD = {
  rights: rightsOfRoles('ann', []),
  action: 'Delete',
  from: '10.0.0.1',
  details: undefined,
  outcome: 'succeeded',
  isOpen: false
} as const

t.test('a URL keeps its destination, and loses its credentials', async t => {
  for (const [url, expected] of [
    ['s3://backups/myelin/a-prefix-that-is-rather-long', 's3://backups/myelin/a-prefix-that-is-rather-long'],
    ['https://ann:hunter2@shop.example:8443/events?key=hunter2#hunter2', 'https://shop.example:8443/******'],
    ['https:ann:hunter2@shop.example', 'https://shop.example/'],
    ['https://chat.example/hooks/hunter2', 'https://chat.example/******'],
    ['https://evil.example/?@shop.example', 'https://evil.example/******'],
    [`https://ann:${'hunter2'.repeat(100)}@shop.example`, 'https://shop.example/'],
    ['s3://KEY:hunter2/hunter2@backups', 's3******'],
    ['jdbc:postgresql://ann:hunter2@db/shop', 'jdbc:postgresql******']
  ])
    t.same(sanitizeDetails({ nested: [{ url }] }), { nested: [{ url: expected }] })
})

t.test('a text with the name of a secret is masked, unlike the token of an event', async t => {
  const details = {
    password: 'a',
    properties: { 'api-key': 'a', adminToken: ['a'] },
    token: 7,
    setsToken: true
  }
  t.same(sanitizeDetails(details), {
    ...details,
    password: '******',
    properties: { 'api-key': '******', adminToken: '******' }
  })
})

t.test('a record is bounded, and padding one field does not hide another', async t => {
  const cyclic: Record<string, unknown> = {}
  cyclic.self = cyclic
  const many = Array.from({ length: 100_000 }, (_, i) => [`key${i}`, ''])
  const padding = {
    text: 'x'.repeat(1e6),
    empty: many.map(() => []),
    map: Object.fromEntries(many),
    cyclic,
    bytes: Buffer.from('content')
  }
  const sanitized = sanitizeDetails({ ...padding, roles: ['ADMIN@*'], ...Object.fromEntries(many) })!
  t.ok(JSON.stringify(sanitized).length < 1_000_000)
  t.match(sanitized, { text: /x\.\.\.$/, map: { '...': '...' }, bytes: '...', roles: ['ADMIN@*'] })
})

t.test('a target cannot hide as a URL, nor a property behind others', async t => {
  const padding = Array.from({ length: 120 }, (_, i) => [`key${i}`, 'x'.repeat(500)])
  const details = { user: '://eve', properties: { ...Object.fromEntries(padding), 'receipts.max': '1' } }
  t.same(sanitizeDetails(details), details)
})

t.test('neither a name nor a detail can forge a line or a field', async t => {
  const lines: string[] = []
  const { logger } = createLogger(createSettings({}), { write: line => lines.push(line) > 0 })
  new AuditLog(logger, new ManualClock(), true).write({
    ...RECORD,
    rights: rightsOfRoles('bob] Create [\n', []),
    details: { outcome: 'rejected', 'a\nb': '\r\n\u001b[2J" from=x' }
  })
  t.same(
    lines.map(line => line.split(' : ')[1]),
    [
      `${String.raw`["bob] Create [\n"] Delete request={"outcome":"rejected","a\nb":"\r\n\u001b[2J\" from=x"} caller="bob] Create [_" from=10.0.0.1 outcome=succeeded`}\n`
    ]
  )
})

t.test('rejections are logged at a limited rate, and never crowd out a change', async t => {
  const { logger, take } = recordingLogger()
  const clock = new ManualClock()
  const log = new AuditLog(logger.child({ logger: 'AUDIT' }), clock, true)
  for (const outcome of ['rejected', 'succeeded', 'failed', 'unknown'] as const) {
    for (let i = 0; i < 30; i++) log.write({ ...RECORD, outcome })
    t.equal(take().length, outcome === 'rejected' ? 10 : 30, outcome)
  }
  for (let i = 0; i < 1000; i++) log.write({ ...RECORD, outcome: 'failed', isRoutine: true })
  log.write(RECORD)
  t.equal(take().length, 121, 'nor does what a reader can cause')
  clock.advance(60_000)
  log.write({ ...RECORD, outcome: 'rejected' })
  t.match(take(), [{ skipped: 20 }])
})

t.test('no change of a log level turns the audit log down', async t => {
  const lines: string[] = []
  const settings = createSettings({ 'logging.level.root': 'DEBUG', 'logging.level.AUDIT.rest': 'INFO' })
  const { logger, setLevel } = createLogger(settings, { write: line => lines.push(line) > 0 })
  for (const name of ['AUDIT', 'audit', 'AUDIT.grpc', 'Audit.Rest', 'AUDIT.later'])
    for (const level of ['WARN', 'OFF'] as const) t.notOk(setLevel(name, level), `${name} ${level}`)
  for (const name of ['ROOT', '', 'auditor']) t.ok(setLevel(name, 'OFF'))
  t.ok(setLevel('AUDIT', 'DEBUG') && setLevel('AUDIT', undefined) && setLevel('AUDIT.rest', undefined))
  for (const name of ['grpc', 'rest', 'later']) logger.child({ logger: `AUDIT.${name}` }).info('changed')
  t.equal(lines.length, 3)

  const partly = createLogger(
    createSettings({ 'logging.level.AUDIT': 'OFF', 'logging.level.AUDIT.rest': 'INFO' })
  )
  t.notOk(partly.setLevel('AUDIT.rest', undefined), 'nor does inheriting a level')
  t.equal(partly.levels().get('AUDIT.rest')!.effective, 'INFO')
})
