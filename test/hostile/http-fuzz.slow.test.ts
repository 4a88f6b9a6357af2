import { connect, type Socket } from 'node:net'
import t from 'tap'
import { ServerProcess } from '../support/server-process.js'
import { attackHttp, type HttpResponse } from './support/http-attacker.js'
import { Random } from './support/random.js'
import { isFullRun, mebibytes, pause, ServerMonitor } from './support/server-monitor.js'
import { WellBehavedClient } from './support/well-behaved-client.js'

const roundMs = Number(process.env.HOSTILE_ROUND_MS ?? (isFullRun ? 100_000 : 1_500))
const attackers = 24
const growthBytesMax = 96 * 1024 * 1024

t.setTimeout(roundMs * 3 + 120_000)

async function start(properties: Readonly<Record<string, string>> = {}) {
  const server = await ServerProcess.start({ properties })
  const watch = new ServerMonitor(server)
  t.teardown(async () => {
    watch.stop()
    await server.stop()
    await server.remove()
  })
  return { server, watch }
}

t.test(
  'every request to the HTTP port gets a response in a documented format, and none causes an internal error',
  async t => {
    const random = Random.seeded()
    t.comment(`HOSTILE_SEED=${random.seed}`)
    const { server, watch } = await start()
    const good = await WellBehavedClient.connect(server.address)
    t.teardown(() => good.close())
    const residentBytesByRound: number[] = []
    for (let round = 0; round < 3; round++) {
      const startMs = Date.now()
      const responses = await attackFor(roundMs, server, random)
      const perSecond = Math.round((responses.length * 1000) / (Date.now() - startMs))
      t.equal(server.exitCode, null, 'the process is still running')
      t.same(responses.filter(isFailure).slice(0, 5), [], 'no response is an internal error')
      t.same(
        responses.filter(response => !hasDocumentedFormat(response)).slice(0, 5),
        [],
        'all errors have a documented format'
      )
      await t.resolves(good.check(), 'clients on the gRPC port are still served')
      await pause(500)
      residentBytesByRound.push(watch.residentBytes)
      t.comment(
        `${responses.length} requests (${perSecond}/s): ${statuses(responses)}, ${mebibytes(residentBytesByRound.at(-1)!)}`
      )
    }
    watch.read()
    t.same(watch.findings, [], 'the log reports no internal error')
    const growth = residentBytesByRound[2]! - residentBytesByRound[1]!
    t.ok(growth < growthBytesMax, `memory grew by ${mebibytes(growth)} between two equal rounds`)
  }
)

async function attackFor(durationMs: number, server: ServerProcess, random: Random): Promise<HttpResponse[]> {
  const endMs = Date.now() + durationMs
  const responses: HttpResponse[] = []
  const attack = async () => {
    while (Date.now() < endMs && server.exitCode === null) {
      const { body, ...response } = await attackHttp(server.httpPort, random)
      responses.push({ ...response, body: response.status < 400 ? '' : body.slice(0, 20_000) })
    }
  }
  await Promise.all(Array.from({ length: attackers }, attack))
  return responses
}

function isFailure({ status, request }: HttpResponse): boolean {
  return status >= 500 && !(status === 503 && request.includes('/actuator/health'))
}

/** Statuses for input that never reaches a route: invalid HTTP, a slow client, an unknown `Expect` header, oversized headers. */
const protocolErrorStatuses = [400, 408, 417, 431]

/**
 * Returns whether a response is a success, an error in one of the three documented formats, or an HTML error page. Responses to HEAD have
 * no body to check.
 */
function hasDocumentedFormat({ request, status, headers, body }: HttpResponse): boolean {
  if (status < 400 || request.startsWith('HEAD ')) return true
  if (
    protocolErrorStatuses.includes(status) &&
    /^$|"message":"(Client Error|Exceeded maximum|Client Timeout)/.test(body)
  )
    return true
  const code = headers['axoniq-errorcode']
  if (code !== undefined && headers['content-type']?.startsWith('text/plain'))
    return body.startsWith(`[${code}] `)
  if (headers['content-type']?.startsWith('text/html'))
    return body.startsWith(`<!doctype html><title>${status} `)
  const json = parseJson(body)
  if (json === undefined) return false
  if (code !== undefined) return json.success === false && String(json.message).startsWith(`[${code}] `)
  const members = ['timestamp', 'status', 'error', 'path', 'asVersion', 'product']
  return members.every(member => member in json) && json.status === status
}

function parseJson(body: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(body)
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : undefined
  } catch {
    return undefined
  }
}

function statuses(responses: readonly HttpResponse[]): string {
  const counts: Record<string, number> = {}
  for (const { status } of responses) counts[status] = (counts[status] ?? 0) + 1
  return JSON.stringify(counts)
}

t.test('clients that send slowly or never finish do not delay others, and are disconnected', async t => {
  const { server, watch } = await start()
  const before = watch.residentBytes
  const slow = Array.from({ length: 500 }, (_, number) => slowCaller(server.httpPort, number % 2 === 0))
  const drip = setInterval(() => {
    for (const socket of slow) if (!socket.destroyed) socket.write('x')
  }, 500)
  t.teardown(() => {
    clearInterval(drip)
    for (const socket of slow) socket.destroy()
  })
  await pause(1_500)
  const startMs = performance.now()
  const response = await fetch(`${server.url}/actuator/health`)
  t.equal(response.status, 200, 'another client is served')
  t.comment(
    `served in ${Math.round(performance.now() - startMs)} ms alongside ${slow.length} slow clients, memory grew by ${mebibytes(watch.residentBytes - before)}`
  )
  t.ok(watch.residentBytes - before < 64 * 1024 * 1024, 'slow clients use little memory')
  if (!isFullRun) return
  await pause(95_000)
  t.ok(
    slow.every(socket => socket.destroyed),
    'all slow clients are disconnected after 95 s'
  )
})

/** Starts a request and stalls in either its headers or its body. */
function slowCaller(port: number, inBody: boolean): Socket {
  const socket = connect(port, '127.0.0.1')
  socket.on('error', () => {})
  socket.resume()
  const length = inBody ? 'Content-Length: 1000000\r\nContent-Type: application/json\r\n\r\n{' : 'X-Slow: '
  socket.write(`POST /v1/context HTTP/1.1\r\nHost: localhost\r\n${length}`)
  return socket
}
