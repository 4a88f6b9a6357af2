import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RaftProcesses } from '../../test/cluster/processes/raft-processes.js'
import { TestAuthority } from '../../test/support/certificates.js'
import type { LoopResult } from './closed-loop.js'
import { type AppendLoad, replicatedAppends } from './replicated-appends.js'
import { loopText, medianOf } from './stats.js'

const CASES = [
  { inFlight: 1, eventsPerTransaction: 1 },
  { inFlight: 64, eventsPerTransaction: 1 },
  { inFlight: 16, eventsPerTransaction: 100 }
]

export interface TlsRow {
  readonly inFlight: number
  readonly eventsPerTransaction: number
  readonly plain: LoopResult
  readonly tls: LoopResult
}

/** Alternately measures replication with and without TLS between the nodes. The clients never use TLS. */
export async function tlsAppends(
  load: Omit<AppendLoad, 'inFlight' | 'eventsPerTransaction'> & { readonly rounds: number }
): Promise<TlsRow[]> {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-bench-certs-'))
  const groups: RaftProcesses[] = []
  try {
    for (const properties of [{}, encrypted(directory)])
      groups.push(await RaftProcesses.start({ properties }))
    const rows: TlsRow[] = []
    for (const one of CASES) {
      const results: LoopResult[][] = [[], []]
      // The first round is a JIT warm-up and is not counted.
      for (let round = 0; round <= load.rounds; round++)
        for (const [i, group] of groups.entries()) {
          const result = await replicatedAppends(group, { ...load, ...one })
          if (round > 0) results[i]!.push(result)
        }
      const [plain, tls] = results.map(medianOf)
      rows.push({ ...one, plain: plain!, tls: tls! })
    }
    return rows
  } finally {
    for (const group of groups) await group.remove()
    rmSync(directory, { recursive: true })
  }
}

export function* tlsLines({ inFlight, eventsPerTransaction, plain, tls }: TlsRow): Iterable<string> {
  yield `replicated appends, ${inFlight} in flight x ${eventsPerTransaction}, plain: ${loopText(plain)}`
  yield `  with TLS between the nodes: ${loopText(tls)}, CPU ${(tls.serverMicros / plain.serverMicros).toFixed(2)}x`
}

function encrypted(directory: string): Readonly<Record<string, string>> {
  const authority = new TestAuthority(directory)
  const { certificate, key } = authority.write('node')
  return {
    'axoniq.axonserver.ssl.enabled': 'true',
    'axoniq.axonserver.ssl.cert-chain-file': certificate,
    'axoniq.axonserver.ssl.private-key-file': key,
    'axoniq.axonserver.ssl.internal-trust-manager-file': authority.file
  }
}
