import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { credentials } from '@grpc/grpc-js'
import { newToken } from '../src/access/index.js'
import { TestAuthority } from '../test/support/certificates.js'
import { type Comparison, compareServers, comparisonText } from './compare-servers.js'
import { targetText } from './raft/stats.js'
import { tokenCheck } from './token-check.js'

/** Measures the cost of access control and TLS by alternating between a plain server, one with a token, and one with a token and TLS. */
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '15' },
    seconds: { type: 'string', default: '0.5' },
    'warm-up': { type: 'string', default: '4' }
  }
})
const ACCESS_RATIO_MAX = 1.05
const TLS_RATIO_MAX = { calls: 1.2, streams: 1.5 }
const TOKEN_CHECK_MICROS_MAX = 5

const directory = mkdtempSync(join(tmpdir(), 'myelin-bench-certs-'))
try {
  const { firstMicros, knownMicros } = tokenCheck()
  console.log(
    `token check: ${knownMicros.toFixed(2)} us for a known token, ${firstMicros.toFixed(2)} us for a new one`
  )
  const isQuick = Math.max(firstMicros, knownMicros) < TOKEN_CHECK_MICROS_MAX
  console.log(`  ${targetText(isQuick, `less than ${TOKEN_CHECK_MICROS_MAX} us`)}`)
  for (const comparison of await compareServers(candidates(), {
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    warmUpSeconds: Number(values['warm-up'])
  }))
    for (const line of linesOf(comparison)) console.log(line)
} finally {
  rmSync(directory, { recursive: true })
}

function candidates() {
  const token = newToken()
  const closed = {
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.token': token
  }
  const authority = new TestAuthority(directory)
  const { certificate, key } = authority.write('node')
  const encrypted = {
    'axoniq.axonserver.ssl.enabled': 'true',
    'axoniq.axonserver.ssl.cert-chain-file': certificate,
    'axoniq.axonserver.ssl.private-key-file': key
  }
  const channel = credentials.createSsl(readFileSync(authority.file))
  return [
    { name: 'plain', options: {} },
    { name: 'access control', options: { properties: closed }, credentials: { token } },
    {
      name: 'TLS and access control',
      options: { properties: { ...closed, ...encrypted } },
      credentials: { token, channel }
    }
  ]
}

function* linesOf(comparison: Comparison): Iterable<string> {
  yield comparisonText(comparison)
  const [, access, tls] = comparison.results
  yield `  ${targetText(access!.ratio <= ACCESS_RATIO_MAX, `access control ${access!.ratio.toFixed(2)}x, at most ${ACCESS_RATIO_MAX}`)}`
  const most = TLS_RATIO_MAX[comparison.scenario === 'stream' ? 'streams' : 'calls']
  yield `  ${targetText(tls!.ratio <= most, `TLS ${tls!.ratio.toFixed(2)}x, at most ${most}`)}`
}
