import t from 'tap'
import { Connection } from '../../../../plugins/add-ons/import-export/connection.js'
import { EventCopier } from '../../../../plugins/add-ons/import-export/event-copier.js'
import { preflight, SequenceCheck } from '../../../../plugins/add-ons/import-export/preflight.js'
import { ServerLog } from '../../../../plugins/add-ons/import-export/server-log.js'
import { Progress } from '../../../../src/cli/progress.js'
import { type Client, ConnectionError, MyelinError, rpcs } from '../../../../src/client/index.js'
import { Event } from '../../../../src/wire/generated/event.js'
import { encodeMessage } from '../../../../src/wire/index.js'
import { collect } from '../../../client/support/helpers.js'
import { allSettled } from '../../../support/cluster-processes.js'
import { testServer } from '../../../support/test-server.js'
import { classicEvent } from './fixture.js'

const options = { signal: new AbortController().signal, onRetry: () => {} }
const progress = new Progress({ showStatus: () => {} }, '', '')

/** Returns the tokens of the events that have a problem. An event is an aggregate and a sequence number, as in `a0`, or `T` if tagged. */
function problems(check: SequenceCheck, events: string): number[] {
  return events.split(' ').flatMap((text, token) => {
    const bytes =
      text === 'T' ? Buffer.alloc(0) : encodeMessage(Event, classicEvent(text[0]!, Number(text.slice(1))))
    return check.add({ token, api: text === 'T' ? 'dcb' : 'aggregate', bytes, tags: undefined }) === undefined
      ? []
      : [token]
  })
}

t.test(
  'sequence numbers must be consecutive, or in a DCB context equal the tokens from some point on',
  async t => {
    t.same(problems(new SequenceCheck(false, 9), 'a0 b0 a1 a3 a4 b0 c6 d-1'), [3, 5, 6, 7])
    t.same(problems(new SequenceCheck(true, 9), 'a0 b0 a1 b3 c4 a2 T a7'), [5])
    t.same(problems(new SequenceCheck(true, 9), 'a0 T a1'), [2])
  }
)

t.test('aggregates beyond the capacity of the table are counted instead of checked', async t => {
  const check = new SequenceCheck(false, 100, 4)
  t.same(problems(check, 'a0 b0 c0 d5 d7 a2'), [5])
  t.equal(check.uncheckedEvents, 2)
})

t.test('retries are bounded, and a silent call is repeated', async t => {
  const connection = new Connection('there', undefined as never, { ...options, retryMsMax: 1, idleMsMax: 5 })
  await t.rejects(
    connection.retrying(() => Promise.reject(new ConnectionError('down'))),
    /^there: down/
  )
  const silent = (signal: AbortSignal) =>
    new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  await t.rejects(connection.retrying(silent), /No response within/)
  let attempts = 0
  const refusedAfterOne = connection.resuming(async function* () {
    if (attempts++ === 0) yield 1
    throw new MyelinError('AXONIQ-0001', 'refused')
  })
  await t.rejects(collect(refusedAfterOne), /refused/)
  t.equal(attempts, 2, 'a refusal is retried only after progress')
})

t.test('a DCB source that lacks some calls', async t => {
  const server = await testServer(t, { dcb: true })
  const { client } = server
  let tagCalls = 0
  await client.events.append([{ type: 'Opened', tags: { course: 'logic' } }])
  const without = (...missing: { readonly path: string }[]) => {
    const call: Client['call'] = (rpc: string | { path: string }, requests: never, more: never) => {
      if (rpc === rpcs.DcbEventStore.GetTags) tagCalls++
      const isMissing = [...missing, rpcs.EventExport.Read].some(
        ({ path }) => path === rpc || path === (rpc as { path: string }).path
      )
      return isMissing
        ? client.call('/no.Such/Method', [Buffer.alloc(0)], more)
        : client.call(rpc as string, requests, more)
    }
    return ServerLog.open(new Connection('there', { ...client, call }, options), 'default')
  }
  const range = { from: 0, to: 1 }
  await t.rejects(
    preflight(await without(rpcs.DcbEventStore.GetTags), range, undefined, progress),
    /Cannot read the tags of there/
  )
  const dcbOnly = await without(rpcs.EventStore.ListEvents, rpcs.ContextAdminService.GetContext)
  await t.resolves(preflight(dcbOnly, range, undefined, progress))
  t.match(await collect(dcbOnly.read(range)), [[{ api: 'dcb', tags: [{ key: Buffer.from('course') }] }]])
  t.match(dcbOnly.warnings, [/does not serve its events through the aggregate API/])

  await client.events.append([{ type: 'Closed', tags: { course: 'logic' } }])
  await server.run('register-context', '-c', 'copy', '-g', 'default', '--dcb')
  await allSettled(server.url)
  const target = new ServerLog(new Connection('copy', server.open({ context: 'copy' }), options), true)
  const copier = new EventCopier(await without(), target, { from: 0, to: 0 }, t.fail, undefined)
  tagCalls = 0
  await copier.copy(2)
  await copier.verify()
  t.same(copier.verified, { from: 0, to: 2 })
  t.equal(tagCalls, 2, 'copying and verifying take one call per event')
})

t.test('a generic error does not count as a refusal until it recurs', async t => {
  const connection = new Connection('there', undefined as never, options)
  const failing = (times: number) => () =>
    connection.retrying(async () =>
      times-- > 0 ? Promise.reject(new MyelinError('AXONIQ-0001', 'oops')) : 'done'
    )
  t.equal(await connection.probe(failing(1)), 'done')
  t.match(await connection.probe(failing(100)), { message: /there: oops/ })
})
