import { Socket } from 'node:net'
import { gzipSync } from 'node:zlib'
import { fromBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import t, { type Test } from 'tap'
import { CallerRegistry } from '../../../plugins/grpc/caller-registry.js'
import { type Contributions, GrpcPort } from '../../../plugins/grpc/grpc-port.js'
import { ReflectionService } from '../../../plugins/grpc/reflection-service.js'
import { AdmissionControl, type Health, ManualClock, silentLogger } from '../../../src/kernel/index.js'
import {
  HealthCheckRequest,
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus as ServingStatus
} from '../../../src/wire/generated/grpc/health/v1/health.js'
import {
  ServerReflectionRequest,
  ServerReflectionResponse
} from '../../../src/wire/generated/grpc/reflection/v1/reflection.js'
import type { StreamMethod } from '../../../src/wire/grpc/index.js'
import { type GrpcService, unaryMethod, unknownContextError } from '../../../src/wire/grpc/index.js'
import { ConnectionShares, decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { Caller } from '../../peers/caller.js'
import { smallAdmission } from '../../support/admission.js'
import { connect, defaults, eventually, exchange, frame, readResponse, request } from './fixture.js'

const eventStore = 'io.axoniq.axonserver.grpc.event.EventStore'
const echo = unaryMethod(`/${eventStore}/GetLastToken`, message => message, { operation: 'OPEN' })
const check = '/grpc.health.v1.Health/Check'
const watch = '/grpc.health.v1.Health/Watch'

async function open(
  t: Test,
  dependencies: Partial<Contributions> = {},
  clock = new ManualClock()
): Promise<GrpcPort> {
  const started = new GrpcPort({ ...defaults, admission: new AdmissionControl(), clock, drainMs: 300 })
  await started.open({ services: [{ methods: [echo] }], ...dependencies })
  t.teardown(() => started.close())
  return started
}

const asking = (service: string): Buffer => encodeMessage(HealthCheckRequest, { service })
const statusIn = (bytes: Buffer | undefined): ServingStatus =>
  decodeMessage(HealthCheckResponse, bytes ?? Buffer.alloc(0)).status

t.test('gRPC health reports on the server and on each service', async t => {
  const { port } = await open(t, { gate: { refusal: unknownContextError } })
  const session = connect(t, port)
  for (const service of ['', eventStore, 'grpc.health.v1.Health']) {
    const { messages } = await exchange(session, check, [asking(service)])
    t.equal(statusIn(messages[0]), ServingStatus.SERVING, service)
  }
  t.match(await exchange(session, check, [asking('no.such.Service')]), {
    status: '5',
    text: /no\.such\.Service/
  })
})

t.test('a health check that is down or throws makes the server NOT_SERVING', async t => {
  let health: Health = { status: 'UP' }
  const checks = [
    { name: 'disk', check: () => health },
    { name: 'late', check: async (): Promise<Health> => ({ status: 'WARN' }) }
  ]
  const clock = new ManualClock()
  const { port } = await open(t, { checks }, clock)
  const session = connect(t, port)
  const overall = async (): Promise<ServingStatus> =>
    statusIn((await exchange(session, check, [asking('')])).messages[0])
  t.equal(await overall(), ServingStatus.SERVING)

  const seen: ServingStatus[] = []
  const watching = request(session, watch)
  watching.on('data', (bytes: Buffer) => seen.push(statusIn(bytes.subarray(5))))
  watching.end(frame(asking('')))
  await eventually(() => seen.length === 1, 'the first status arrives')
  clock.advance(5000)
  health = { status: 'DOWN' }
  t.equal(await overall(), ServingStatus.NOT_SERVING)
  clock.advance(5000)
  await eventually(() => seen.length === 2, 'the watcher is notified')
  t.strictSame(seen, [ServingStatus.SERVING, ServingStatus.NOT_SERVING])
  const service = await exchange(session, check, [asking(eventStore)])
  t.equal(statusIn(service.messages[0]), ServingStatus.SERVING, 'its services are still SERVING')
})

t.test('watchers are notified before the server shuts down', async t => {
  const started = await open(t)
  const session = connect(t, started.port)
  const known = request(session, watch)
  const unknown = request(session, watch)
  const responses = Promise.all([readResponse(known), readResponse(unknown)])
  known.end(frame(asking(eventStore)))
  unknown.end(frame(asking('no.such.Service')))
  await exchange(session, check, [asking('')])
  await started.close()
  const [ofKnown, ofUnknown] = await responses
  t.strictSame(ofKnown?.messages.map(statusIn), [ServingStatus.SERVING, ServingStatus.NOT_SERVING])
  t.strictSame(ofUnknown?.messages.map(statusIn), [ServingStatus.SERVICE_UNKNOWN])
  t.strictSame(
    [ofKnown?.status, ofUnknown?.status],
    ['14', '14'],
    'the watch streams end and do not delay shutdown'
  )
})

t.test('reflection lists and describes the served methods', async t => {
  const { port } = await open(t)
  const session = connect(t, port)
  const ask = async (name: string, messageRequest: ServerReflectionRequest['messageRequest']) => {
    const message = encodeMessage(ServerReflectionRequest, { host: 'h', messageRequest })
    const { messages } = await exchange(session, `/${name}.ServerReflection/ServerReflectionInfo`, [message])
    return decodeMessage(ServerReflectionResponse, messages[0] as Buffer).messageResponse
  }
  for (const name of ['grpc.reflection.v1', 'grpc.reflection.v1alpha']) {
    const list = await ask(name, { $case: 'listServices', value: '' })
    t.strictSame(list?.$case === 'listServicesResponse' && list.value.service.map(service => service.name), [
      'grpc.health.v1.Health',
      'grpc.reflection.v1.ServerReflection',
      'grpc.reflection.v1alpha.ServerReflection',
      eventStore
    ])
    for (const symbol of [
      eventStore,
      `${eventStore}.AppendEvent`,
      'io.axoniq.axonserver.grpc.event.EventWithToken'
    ]) {
      const found = await ask(name, { $case: 'fileContainingSymbol', value: symbol })
      const files = found?.$case === 'fileDescriptorResponse' ? found.value.fileDescriptorProto : []
      const names = files.map(bytes => fromBinary(FileDescriptorProtoSchema, bytes).name)
      t.strictSame(names, ['event.proto', 'common.proto', 'google/protobuf/empty.proto'])
    }
    t.match(await ask(name, { $case: 'fileByFilename', value: 'query.proto' }), {
      $case: 'fileDescriptorResponse'
    })
    t.match(await ask(name, { $case: 'fileByFilename', value: 'x.proto' }), { value: { errorCode: 5 } })
    t.match(await ask(name, { $case: 'allExtensionNumbersOfType', value: 'x' }), { value: { errorCode: 5 } })
    t.match(await ask(name, undefined), { value: { errorCode: 3 } })
  }
})

t.test('the port logs its start and stop, and counts calls', async t => {
  const lines: string[] = []
  const log = {
    ...silentLogger,
    info: (...dependencies: unknown[]) => void lines.push(String(dependencies.at(-1)))
  }
  const started = new GrpcPort({
    ...defaults,
    admission: new AdmissionControl(),
    log,
    clock: new ManualClock()
  })
  t.equal(started.port, 0)
  t.strictSame([...started.measurements()], [])
  await started.close()
  await started.open({ services: [{ methods: [echo] }] })
  const { port } = started
  const session = connect(t, port)
  await exchange(session, echo.path, [Buffer.alloc(7)])
  await exchange(session, echo.path, [])
  const metrics = new Map(
    [...started.measurements()].map(({ name, tags, value }) => [`${name} ${tags?.method ?? ''}`, value])
  )
  const method = echo.path.slice(1)
  t.equal(metrics.get(`grpc.server.calls ${method}`), 2)
  t.equal(metrics.get(`grpc.server.calls.active ${method}`), 0)
  t.equal(metrics.get(`grpc.server.errors ${method}`), 1)
  t.equal(metrics.get('grpc.server.connections '), 1)
  await started.close()
  t.strictSame(lines, [
    `Axon Server Gateway started on port: ${port} - no SSL`,
    'Axon Server Gateway stopped'
  ])
})

t.test('a service that fails or hangs during shutdown does not prevent it', async t => {
  const clock = new ManualClock()
  const events: string[] = []
  const named = (name: string, leave: () => Promise<void>): GrpcService => ({
    methods: [unaryMethod(`/test.${name}/Echo`, message => message, { operation: 'OPEN' })],
    leave,
    drain: () => void events.push(name)
  })
  const failing = () => {
    throw new Error('broken')
  }
  let finish = () => {}
  const work = new Promise<void>(resolve => {
    finish = resolve
  })
  const services = [named('Failing', failing), named('Endless', () => work), { methods: [echo] }]
  const started = await open(t, { services }, clock)
  const stopped = started.close()
  await new Promise(resolve => setImmediate(resolve))
  t.same(events, [], 'the endless service still has time to finish')
  clock.advance(800)
  await stopped
  t.same(events, ['Failing', 'Endless'])
  finish()
})

t.test('watchers share the health checks, and a flood of them does not lock out other callers', async t => {
  let runs = 0
  const checks = [{ name: 'counted', check: (): Health => ({ status: 'UP', details: { runs: ++runs } }) }]
  const clock = new ManualClock()
  const { port } = await open(t, { checks }, clock)
  const session = connect(t, port)
  const padding = { padding: 'x'.repeat(7000) }
  const isWatching = (call = request(session, watch, padding).end(frame(asking('')))) =>
    new Promise(resolve => call.once('data', () => resolve(true)).once('close', () => resolve(false)))
  for (let isFull = false; !isFull;)
    isFull = (await Promise.all(Array.from({ length: 256 }, () => isWatching()))).includes(false)
  // With grpc-js, the refused calls of a batch hold memory for a moment too, so there may be space for a few more.
  while (await isWatching());
  runs = 0
  clock.advance(5000)
  t.match(await exchange(session, check, [asking('')], padding), {
    status: '8',
    text: /Unauthenticated clients have reached their limit/
  })
  t.equal(runs, 1)
  t.match(await exchange(connect(t, port), check, [asking('')]), { status: '0' })
  session.destroy()
})

t.test('methods that require no token accept only small messages, compressed or not', async t => {
  const session = connect(t, (await open(t)).port)
  const compressed = (service: string) =>
    readResponse(
      request(session, check, { 'grpc-encoding': 'gzip' }).end(frame(gzipSync(asking(service)), 1))
    )
  const long = 'x'.repeat(13_000)
  t.match(await compressed(eventStore), { status: '0' })
  t.match(await compressed(long), { status: '8', text: /decompressed message exceeds 12288 bytes/ })
  t.match(await exchange(session, watch, [asking(long)]), {
    status: '8',
    text: /maximum of 12288 for this method/
  })
})

t.test('refuses to start if a method declares no operation', async t => {
  const services = [{ methods: [unaryMethod('/test.Open/Echo', message => message)] }]
  await t.rejects(open(t, { services }), { message: /test\.Open\/Echo must declare an operation/ })
})

t.test('a health check that throws counts as down', async t => {
  const checks = [{ name: 'broken', check: () => Promise.reject(new Error('a bug')) }]
  const { messages } = await exchange(connect(t, (await open(t, { checks })).port), check, [asking('')])
  t.equal(statusIn(messages[0]), ServingStatus.NOT_SERVING)
})

t.test('reflection stops reading requests while its client is not reading responses', async t => {
  const method = new ReflectionService(() => []).methods[0] as StreamMethod
  const caller = new Caller(method.path, call => method.open(call))
  caller.isReading = false
  caller.send('')
  t.equal(caller.isPaused, true)
  caller.drain()
  t.equal(caller.isPaused, false)
})

t.test(
  "a second connection from the same address and port cannot use the first one's certificate",
  async t => {
    const callers = new CallerRegistry(new ConnectionShares(smallAdmission().memory, () => {}))
    const first = new Socket()
    t.equal(callers.add('10.0.0.1:5000', first, 'shop'), true)
    t.equal(callers.add('10.0.0.1:5000', new Socket(), 'admin'), false)
    t.equal(callers.certificateOf('10.0.0.1:5000'), 'shop')
    first.emit('close')
    t.equal(callers.certificateOf('10.0.0.1:5000'), undefined)
  }
)
