import { setTimeout as delay } from 'node:timers/promises'
import { timed } from '../measuring/load.js'
import { medianOf, type Sample, valuesOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { ETCD, type Etcd } from '../systems/etcd.js'
import { type Myelin, withMyelin } from '../systems/myelin.js'
import { installed } from '../systems/peer.js'
import { type Client, succeeds, withSystems } from '../systems/system.js'
import { newEntities } from '../workloads.js'

/** A third of the shortest election timeout, and that timeout. */
const MEDIAN_MS_MAX = 333
const WORST_MS_MAX = 1000
/** How long a cluster runs undisturbed before each kill. */
const STABLE_MS = 2500
const RETRY_MS = 20
const DEADLINE_MS = 30_000

/** Measures the time from `kill -9` of the leader of three nodes to the next append that another node acknowledges. */
export function failover(run: Run): Promise<void> {
  return withMyelin({ nodes: 3, contexts: ['default'] }, myelin =>
    withSystems(installed(run, [ETCD], 3), async peers => {
      const subjects = [
        { name: myelin.name, measure: () => myelinRound(myelin) },
        ...peers.map(etcd => ({ name: etcd.name, measure: () => etcdRound(etcd) }))
      ]
      const [own] = await run.compare('leader killed, to the next acknowledged append', subjects, {
        rounds: 9,
        warmUpSeconds: 0
      })
      run.atMost('median in ms', medianOf(own!, 'elapsedMs'), MEDIAN_MS_MAX)
      run.atMost('worst in ms', Math.max(...valuesOf(own!, 'elapsedMs')), WORST_MS_MAX)
    })
  )
}

async function myelinRound(myelin: Myelin): Promise<Sample> {
  await delay(STABLE_MS)
  await myelin.settle()
  const { leader } = (await myelin.cluster.contexts(myelin.nodes[0]!)).find(
    ({ context }) => context === 'default'
  )!
  const node = myelin.nodes.indexOf(leader!)
  const client = await myelin.connect({ node: (node + 1) % myelin.nodes.length })
  const sample = await outage(client, () => myelin.cluster.kill(leader!), DEADLINE_MS)
  await myelin.startNode(node)
  return sample
}

async function etcdRound(etcd: Etcd): Promise<Sample> {
  await etcd.settle()
  const leader = etcd.processes[0]!
  // A put that etcd has forwarded to the dead leader fails only after seven seconds, so its client does not wait for one.
  const sample = await outage(await etcd.connect({ node: 1 }), () => leader.kill(), 0)
  await leader.start()
  return sample
}

/** Kills the leader, and retries an append until one is acknowledged. It waits up to `attemptMs` for an attempt before it starts the next. */
async function outage(client: Client, kill: () => Promise<void>, attemptMs: number): Promise<Sample> {
  const append = () => client.append!(newEntities(1), 0, 0)
  await append()
  return timed(async () => {
    await kill()
    const attempts: Promise<boolean>[] = []
    for (const endMs = performance.now() + DEADLINE_MS; performance.now() < endMs;) {
      const attempt = succeeds(append())
      attempts.push(attempt.then(isAcknowledged => isAcknowledged || new Promise(() => {})))
      const retry = Promise.race([attempt, delay(attemptMs, false, { ref: false })]).then(() =>
        delay(RETRY_MS, false)
      )
      if (await Promise.race([...attempts, retry])) return
    }
    throw new Error(`no append was acknowledged within ${DEADLINE_MS} ms`)
  }).finally(() => client.close())
}
