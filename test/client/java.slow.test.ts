import t, { type Test } from 'tap'
import {
  type Client,
  connect,
  type MyelinError,
  Rejection,
  withCorrelationId
} from '../../src/client/entry.js'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { becomes } from '../support/retry.js'
import { ServerProcess } from '../support/server-process.js'
import { collect, failure, range } from './support/helpers.js'

const timeout = 500_000
const NON_TRANSIENT = 'AxonServerNonTransientRemoteCommandHandlingException'

async function setUp(t: Test, isDcb: boolean, command: readonly string[]) {
  const server = await ServerProcess.start({
    standalone: !isDcb,
    properties: { 'axoniq.axonserver.standalone-dcb': `${isDcb}` }
  })
  const client = await connect({ servers: [server.address] })
  const java = new ClientProgram([...command, server.address])
  t.teardown(async () => {
    await java.end(0)
    await client.close()
    await server.remove()
  })
  /** Lets the Java application call the handlers, and returns the results that it prints. */
  const resultsInJava = async () => {
    java.send('call')
    const { code, output } = await java.end(120_000)
    t.equal(code, 0, code === 0 ? 'the Java application exited' : output)
    return Array.from(output.matchAll(/^= (.*)$/gm), match => match[1])
  }
  return { client, resultsInJava }
}

/** Registers the handlers that the Java class `outer` calls. Axon Framework names a message after its class. */
async function serve({ commands, queries }: Client, outer: string) {
  const nameOf = (name: string) => `${outer}$${name}`
  await commands.handle(
    nameOf('Quote'),
    ({ data }) => {
      const { product } = data as { product: string }
      if (product === 'moon') throw new Rejection('UNSOLD', { product }, { message: 'Not for sale' })
      return { product, cents: 1200 }
    },
    { resultType: nameOf('Price') }
  )
  const stock = await queries.handle(nameOf('Stock'), async () => {
    await stock.emit(6)
    return 7
  })
  await queries.handle(nameOf('Countdown'), async function* ({ data }) {
    yield* range((data as { from: number }).from + 1).reverse()
  })
}

/** Describes the error of a Java handler that throws an exception with details. */
async function reserve({ commands }: Client, outer: string) {
  const error = await failure(commands.dispatch({ type: `${outer}$Reserve`, data: { product: 'tea' } }))
  const { name, code, data, message } = error as MyelinError & { data?: unknown }
  return `${name} ${code} ${JSON.stringify(data)} ${message}`
}

t.test('with Axon Framework 4', { skip: missingProgram('java', 'mvn') ?? false, timeout }, async t => {
  const main = 'myelin.compat.framework.NodePeerMain'
  const java = ['java', ...JAVA_OPTIONS, '-cp', await javaProject('framework'), main]
  const { client, resultsInJava } = await setUp(t, false, java)
  const { commands, queries, events } = client
  const message = (name: string, data: object) => ({
    type: `myelin.compat.framework.Api$${name}`,
    data: { orderId: 'order-1', ...data }
  })

  await t.test("the client calls Java's handlers", async t => {
    const count = message('CountItems', {})
    const options = { resultType: 'java.lang.Integer' }
    await becomes('Java handles queries', async () => (await queries.first(count, options)).data, -1)
    const place = async () => (await commands.dispatch(message('PlaceOrder', { product: 'book' }))).data
    await becomes('Java handles commands', place, 'order-1')
    for await (const { data, isInitial } of queries.subscribe(count, options)) {
      if (isInitial) t.equal((await commands.dispatch(message('AddItem', { quantity: 3 }))).data, 3)
      else if (t.equal(data, 3)) break
    }
    t.equal((await commands.dispatch(message('ShipOrder', {}))).data, undefined)
    const refused = await failure(commands.dispatch(message('AddItem', { quantity: 1 })))
    t.match(refused, { name: 'HandlerError', message: /shipped already/ })
    await becomes(
      'details with a code are a rejection',
      () => reserve(client, main),
      'Rejection SOLD_OUT {"left":0} Sold out'
    )
    t.match((await collect(events.aggregate('order-1')))[1], message('ItemAdded', { quantity: 3 }))
  })

  await t.test("Java calls the client's handlers", async t => {
    await serve(client, main)
    t.strictSame(await resultsInJava(), [
      'Price[product=book, cents=1200]',
      'Not for sale {code=UNSOLD, data={product=moon}, statusCode=422}',
      NON_TRANSIENT,
      '7',
      '5050',
      '7',
      '6'
    ])
  })
})

t.test('with Axon Framework 5', { skip: missingProgram('java', 'mvn') ?? false, timeout }, async t => {
  const main = 'myelin.compat.dcb.NodePeer'
  const java = ['java', ...JAVA_OPTIONS, '-cp', await javaProject('framework5'), main]
  const { client, resultsInJava } = await setUp(t, true, java)
  const { commands, queries, events } = client

  await t.test("the client calls Java's handlers, which read the client's events", async t => {
    const seats = async () => (await queries.first({ type: `${main}$Seats`, data: { course: 'logic' } })).data
    await becomes('Java handles queries', seats, 3)
    const enrol = async (student: string) =>
      (
        await commands.dispatch({
          type: 'myelin.compat.dcb.Courses$Enrol',
          data: { course: 'logic', student }
        })
      ).data
    await becomes('Java handles commands', () => withCorrelationId('request', () => enrol('ada')), true)
    const tags = { course: 'logic' }
    const [stored] = await collect(events.source([{ tags }]))
    t.has(stored, { data: { ...tags, student: 'ada' }, metadata: { correlationId: 'request' } })
    await events.append(
      ['bob', 'eve'].map(student => ({ type: stored!.type, tags, data: { ...tags, student } }))
    )
    t.equal(await enrol('joe'), false)
    await becomes(
      'this version sends no details',
      () => reserve(client, main),
      /^HandlerError AXONIQ-4002 undefined .*Sold out/
    )
  })

  await t.test("Java calls the client's handlers", async t => {
    await serve(client, main)
    t.strictSame(await resultsInJava(), [
      'Price[product=book, cents=1200]',
      'Not for sale {"code":"UNSOLD","data":{"product":"moon"},"statusCode":422}',
      NON_TRANSIENT,
      '7'
    ])
  })
})
