import { between, pick, randomFor } from '../../world/randoms.js'
import { CONTEXT_NAMES } from '../clients/routing.js'
import type { ClusterWorld } from '../cluster-world.js'
import { Console } from '../operator/console.js'
import { STAMP_PLUGIN } from './server-plugins.js'

/** Keeps activating, reconfiguring and pausing the plugin, while one node lacks it. The returned function stops that. */
export function startPluginOperator(world: ClusterWorld): () => Promise<void> {
  const random = randomFor(world.config.seed, 'plugin operator')
  const console = new Console(world, random)
  const endPeriod = new Map<string, () => void>()
  const lacking = world.machines[random.below(Math.max(3, world.config.initialNodes))]!
  let isStopped = false
  let stamps = 0

  async function change(context: string): Promise<void> {
    const target = { name: STAMP_PLUGIN, context }
    const stamp = `<stamp-${stamps++}>`
    endPeriod.get(context)?.()
    endPeriod.delete(context)
    if (random.chance(0.25)) {
      await console.send(`pause the plugin in ${context}`, ({ plugins }) =>
        plugins!.administration.pause({ ...target, force: true })
      )
      return
    }
    await console.send(`activate ${stamp} in ${context}`, async ({ plugins, metadata }) => {
      const { administration } = plugins!
      const record = metadata.find(context)
      await administration.configure(target, { stamp })
      await administration.activate(target)
      // A command whose outcome was unknown, or the deletion of the context, may have come in between.
      if (record === undefined || administration.recordOf(STAMP_PLUGIN, context)?.config.stamp !== stamp)
        return
      endPeriod.set(
        context,
        world.stamps.confirmed(record.contextId, world.ledger.historyOf(record), stamp, world.clock.now)
      )
    })
  }

  async function run(): Promise<void> {
    while (!isStopped) {
      lacking.lacksPlugin = !world.isCalm
      await world.sleep(between(random, 0, 2000))
      if (!world.isCalm) await change(pick(random, CONTEXT_NAMES))
    }
    lacking.lacksPlugin = false
  }

  const running = run()
  world.spawn(running)
  return () => {
    isStopped = true
    return running
  }
}
