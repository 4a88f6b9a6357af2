import t from 'tap'
import { KeepaliveMonitor } from '../../../src/wire/http2/keepalive-monitor.js'

const options = { keepAliveMs: 1000, keepAliveTimeoutMs: 2000, prefaceTimeoutMs: 500 }

/** Runs a check every 100 ms until the connection must be closed, and returns the results with their times. */
function runChecks(liveness: KeepaliveMonitor, fromMs: number, untilMs: number): string[] {
  const found: string[] = []
  for (let nowMs = fromMs + 100; nowMs <= untilMs; nowMs += 100) {
    const action = liveness.check(nowMs)
    if (action !== undefined) found.push(`${nowMs} ${action}`)
    if (action !== undefined && action !== 'ping') break
  }
  return found
}

t.test('pings an idle client, and disconnects it if it does not respond', t => {
  const liveness = new KeepaliveMonitor(options, 0)
  liveness.hasPreface = true
  t.strictSame(runChecks(liveness, 0, 10_000), ['1000 ping', '3100 silence'])
  t.end()
})

t.test('any data from the client counts as a response', t => {
  const liveness = new KeepaliveMonitor(options, 0)
  liveness.hasPreface = true
  t.strictSame(runChecks(liveness, 0, 2900), ['1000 ping'])
  liveness.hasReceived = true
  t.strictSame(runChecks(liveness, 2900, 6000), ['4000 ping'])
  t.end()
})

t.test('disconnects a client that does not send the preface, even if it sends other data', t => {
  const liveness = new KeepaliveMonitor(options, 0)
  liveness.hasReceived = true
  t.strictSame(runChecks(liveness, 0, 10_000), ['600 greeting'])
  t.end()
})

t.test('a pause of the server process does not count as client idle time', t => {
  const liveness = new KeepaliveMonitor({ ...options, prefaceTimeoutMs: 100 }, 0)
  t.equal(liveness.check(60_000), undefined)
  t.equal(liveness.check(60_001), undefined)
  liveness.hasReceived = true
  liveness.hasPreface = true
  t.equal(liveness.check(120_000), undefined)
  t.end()
})
