import { findSchemaViolation } from '../../../src/wire/index.js'
import { runActions } from '../world/event-loop.js'
import type { RunResult } from '../world/run-result.js'
import { BackupJob } from './backups/backup-job.js'
import { rehearseRestore } from './backups/restore-drill.js'
import { startWorkload } from './clients/workload.js'
import { type ClusterRequest, drawClusterConfig, STEP_MS } from './cluster-config.js'
import { ClusterWorld } from './cluster-world.js'
import { LivenessPhase } from './liveness/liveness-phase.js'
import { Nemesis } from './nemesis.js'
import { Operator } from './operator/operator.js'
import { isAboutQuarantine } from './operator/remedy-follower.js'
import { FinalAudit } from './oracle/final-audit.js'
import { startPluginOperator } from './plugins/plugin-operator.js'

/** Runs one seed at level `cluster`: complete servers with clients, an operator and faults. `print` receives the trace. */
export async function runCluster(
  request: ClusterRequest,
  print?: (line: string) => void
): Promise<RunResult> {
  // Backups load their schema validator on first use. That takes real time, which would make the trace depend on earlier seeds.
  await findSchemaViolation({}, null)
  const world = new ClusterWorld(drawClusterConfig(request), print)
  // An unhandled rejection would terminate a real process.
  const onRejection = (error: unknown) => world.fail(error)
  process.on('unhandledRejection', onRejection)
  try {
    world.spawn(
      play(world).then(() => {
        world.isOver = true
      })
    )
    await runActions(world.clock, () => world.isOver || world.failure !== undefined)
  } catch (error) {
    world.fail(error)
  } finally {
    process.off('unhandledRejection', onRejection)
  }
  const { failure, clock, hash, counts, ledger } = world
  const commits = ledger.events.filter(({ outcome }) => outcome === 'acknowledged').length
  return { failure, atTick: Math.floor(clock.now / STEP_MS), hash: hash.hex, counts: { ...counts, commits } }
}

async function play(world: ClusterWorld): Promise<void> {
  const operator = new Operator(world)
  world.note(
    `${JSON.stringify({ ...world.config, triggers: [...world.config.triggers].join(), emphasized: undefined })}`
  )
  world.spawn(new Nemesis(world).run())
  const stopPluginOperator = world.has('plugins') ? startPluginOperator(world) : undefined
  const stopWorkload = startWorkload(world)
  const backups = new BackupJob(world)
  if (world.has('backups')) backups.start()
  await operator.formCluster()
  await operator.work()
  if (world.isForked) return
  // With that trigger, availability also depends on which nodes can run the plugin.
  if (!world.has('plugins')) await new LivenessPhase(world).run()
  world.note('the faults stop')
  world.network.heal()
  await operator.restoreHealth()
  if (stopPluginOperator !== undefined) await stopPluginOperator()
  await Promise.all([stopWorkload(), backups.stop()])
  await new FinalAudit(world, () => operator.remedies.follow(isAboutQuarantine)).run()
  await operator.emptyQuarantines()
  world.stamps.check()
  if (world.has('plugins')) world.note(`${world.stamps.checked} events had the right stamp`)
  if (world.has('backups') && world.has('restores')) await rehearseRestore(operator)
}
