import type { Test } from 'tap'
import { RunningCommand } from '../../fixture.js'
import { Checks } from './checks.js'
import { Customers } from './customers.js'
import { Deployment } from './deployment.js'
import type { Variant } from './variants.js'

const SWITCH_OVER = ['--follow', '--switch-over', '--yes']

/** Moves a running application from PostgreSQL to Myelin, and back. */
export async function moveAndReturn(t: Test, variant: Variant): Promise<void> {
  const scenario = new Scenario(t, await Deployment.start(t, variant))
  await scenario.runOnPostgres()
  await scenario.moveToMyelin()
  await scenario.runOnMyelin()
  await scenario.moveBack()
  await scenario.finishOnPostgres()
}

class Scenario {
  readonly #customers: Customers
  readonly #checks: Checks

  constructor(
    private readonly t: Test,
    private readonly deployment: Deployment
  ) {
    this.#customers = new Customers(deployment)
    this.#checks = new Checks(t, deployment, this.#customers)
  }

  async runOnPostgres(): Promise<void> {
    const { t, deployment } = this
    await this.#customers.publish(120)
    await this.#poison()
    // With reserved indexes, a saga that is behind could get an order's payment before its placement.
    await this.#checks.catchUp('at first')
    await this.#customers.pay(5)
    await this.#checks.catchUp('before the import')

    const { events } = deployment.queries
    const steps = (partition: string, order: string) =>
      deployment.rows<{ step: number }>(
        `SELECT index - lag(index) OVER (PARTITION BY ${partition} ORDER BY ${order}) AS step FROM (${events}) e`
      )
    t.ok(
      (await steps('1', 'index')).some(({ step }) => step > 1),
      'the index has holes'
    )
    if (deployment.variant.reservesIndexes)
      t.ok(
        (await steps('aggregate', 'sequence')).some(({ step }) => step < 0),
        "the index contradicts the order of an aggregate's events"
      )
  }

  async moveToMyelin(): Promise<void> {
    const { t, deployment } = this
    const { reservesIndexes, build } = deployment.variant
    const eventsBefore = this.#customers.keys.length
    const startMs = Date.now()
    if (!reservesIndexes) await this.#stopProcessor('lagging')

    let command!: RunningCommand
    await this.#customers.during(async () => {
      await this.#succeeds(this.#myelin('import', '--dry-run'), 'a dry run passes')
      t.equal(await deployment.myelin.head(), 0, 'it copies nothing')

      const killed = this.#myelin('import', '--follow', '--rate', '20')
      await killed.until('it has copied events', async () => (await deployment.myelin.head()) > 0)
      await killed.signal('SIGKILL')
      t.ok((await deployment.myelin.head()) < eventsBefore, 'the import is killed midway')

      command = this.#myelin('import', ...SWITCH_OVER)
      await command.following()
      await this.#isRefused(command)
    })
    await this.#checks.catchUp('before the switch-over')

    if (!reservesIndexes && build !== 'framework-5') {
      await this.#stopProcessor('replaying')
      await deployment.instances[0]!.ask('rewind', 'replaying', String(startMs))
      this.#checks.replayed = this.#customers.keys.slice(eventsBefore)
    }
    await this.#switchOver(command)
    await this.#succeeds(this.#myelin('import', '--switch-over', '--yes'), 'the switch-over can be repeated')
  }

  async runOnMyelin(): Promise<void> {
    await this.deployment.startOn('Myelin')
    await this.#checks.retryLetters('GlobalSequenceTrackingToken')
    await this.#customers.pay(Math.floor(this.#customers.unpaid.length / 2))
    await this.#customers.publish(60)
    await this.#poison()
    await this.#checks.catchUp('on Myelin')
    await this.#checks.histories('on Myelin')
  }

  async moveBack(): Promise<void> {
    await this.#stopProcessor('lagging')
    const command = this.#myelin('export', ...SWITCH_OVER)
    await this.#customers.during(async () => {
      await command.following()
      await this.#isRefused(command)
    })
    await this.#checks.catchUp('before the way back')
    await this.#switchOver(command)
    await this.#succeeds(this.#myelin('export', '--switch-over', '--yes'), 'the way back can be repeated')
  }

  async finishOnPostgres(): Promise<void> {
    await this.deployment.startOn('PostgreSQL')
    await this.#checks.retryLetters('GapAwareTrackingToken')
    await this.#customers.publish(30)
    await this.#checks.catchUp('back on PostgreSQL')
    await this.#customers.pay(this.#customers.unpaid.length)
    await this.#checks.catchUp('in the end')
    await this.#checks.histories('in the end')
  }

  async #poison(): Promise<void> {
    if (this.deployment.queries.letters !== undefined) this.#checks.letters = await this.#customers.poison()
  }

  /** Stops a processor until the instances restart. */
  async #stopProcessor(name: string): Promise<void> {
    await this.deployment.stopProcessor(name)
    this.#checks.stopped.push(name)
  }

  async #isRefused(command: RunningCommand): Promise<void> {
    void command.signal('SIGINT')
    await command.until('it refuses, and follows again', () =>
      /Cannot switch over yet.*Press Ctrl-C/s.test(command.output)
    )
    this.t.pass('the switch-over is refused while the instances run')
  }

  async #switchOver(command: RunningCommand): Promise<void> {
    const { t, deployment } = this
    await deployment.stop()
    t.strictSame(
      new Set(await deployment.processorsBehind()),
      new Set(this.#checks.stopped),
      'only the processors that were stopped are behind'
    )
    this.#checks.stopped = []
    const seen = command.output.length
    void command.signal('SIGINT')
    const refused = command.until('it refuses', () => command.output.includes('Cannot switch over yet', seen))
    // A command that refuses goes on following, and would never end.
    void refused.then(
      () => command.signal('SIGKILL'),
      () => {}
    )
    await this.#succeeds(command, `the switch-over from ${deployment.side} succeeds`)
  }

  #myelin(verb: 'import' | 'export', ...options: string[]): RunningCommand {
    const { server, urls } = this.deployment
    const database = [verb === 'import' ? '--from' : '--to', urls[0]!]
    const tokenStores = options.includes('--switch-over')
      ? urls.slice(1).flatMap(url => ['--token-store', url])
      : []
    const command = new RunningCommand(server.directory, verb, ...database, ...options, ...tokenStores)
    this.t.teardown(() => command.signal('SIGKILL'))
    return command
  }

  async #succeeds(command: RunningCommand, message: string): Promise<void> {
    const { exitCode, output, errors } = await command.finished
    if (exitCode !== 0) throw new Error(`Expected that ${message}, but:\n${output}${errors}`)
    this.t.pass(message)
  }
}
