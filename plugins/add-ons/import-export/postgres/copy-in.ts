import type { ParsedArguments } from '../../../../src/cli/options.js'
import { counted, formatCount, formatSeconds } from '../../../../src/cli/progress.js'
import type { CommandContext } from '../connections.js'
import { EventCopier } from '../event-copier.js'
import { createContext, describePlugins } from '../target-context.js'
import { Migration } from './migration.js'
import type { RowProblems } from './row-problems.js'
import { divergedError, type Sides } from './sides.js'
import { SwitchOver } from './switch-over.js'
import type { Rehearsal, Transfer } from './transfer.js'

/** A copy also stores the events and reads them back, which makes it this much slower than a dry run. */
const COPY_TO_DRY_RUN_RATIO = 1.5
/** The default of `axoniq.axonserver.max-message-size`, less the envelope. */
const EVENT_BYTES_MAX = 4 * 1024 * 1024 - 32

const RENUMBERED =
  'Some aggregates start with the sequence number 1, as they do with Axon Framework 5.0.0 to 5.0.4. In the context, they count from 0.'

/** Implements `myelin import --from postgres://…`. */
export function copyIn(args: ParsedArguments, command: CommandContext): Promise<undefined> {
  return Migration.run(args, command, 'myelin', async migration => {
    const context = args.nonEmpty('into', args.list('context')[0] ?? 'default')
    const sides = await migration.open(args.values('from')[0]!, context)
    const { sorter, log, head, rows, table, format } = sides
    const shared = sorter.order.length
    const startedMs = performance.now()
    const problems = await sorter.findNewRows({
      isThorough: true,
      ignoresProblems: args.has('dry-run'),
      progress: migration.progress('Ordering the rows', 'rows')
    })
    const orderingMs = performance.now() - startedMs
    const isAhead = head > shared
    if (isAhead && sorter.order.length > shared) throw await divergedError(sides, shared)
    if (problems.count > 0 && !args.has('dry-run'))
      throw new Error(`${await problems.describe(table)}\nNothing was written`)
    if (log?.isDcb && !isAhead)
      throw new Error(
        `The ${log.name} is a DCB context. Import into a classic one with -c, which you can convert afterwards`
      )
    migration.say(
      `${context}: ${counted(sorter.order.length, 'event')} in the table. The target ${describeTarget(sides, shared)}.`,
      ...(sorter.hasRenumbered ? [RENUMBERED] : []),
      ...(log === undefined || isAhead ? [] : await describePlugins(command.server, context))
    )
    // Once the applications have moved, the context may have changed old events on purpose.
    if (log !== undefined && !isAhead)
      await rows.verify(log, { from: 0, to: shared }, format, migration.progress(`Verifying ${context}`))
    if (args.has('dry-run')) await rehearse(migration, sides, { shared, problems, orderingMs })
    else await migration.finish(sides, isAhead ? watch(sides) : await copy(migration, sides))
    const nextToken = Math.max(head, sorter.order.length)
    return { contexts: [{ context, dcb: log?.isDcb === true, nextToken, newEvents: nextToken - head }] }
  })
}

function describeTarget({ log, head }: Sides, shared: number): string {
  if (log === undefined) return 'will be created'
  if (head > shared) return `has them all, and ${formatCount(head - shared)} newer ones`
  return head === 0 ? 'is empty' : `already has ${formatCount(head)} of them`
}

/** Copies the rows that have tokens, and returns the transfer that copies later ones. */
async function copy(migration: Migration, sides: Sides): Promise<Transfer> {
  const { command, connections, signal } = migration
  const { context, head, rows, sorter } = sides
  const target =
    sides.log ?? (await createContext(command.server, connections, { context, isDcb: false }, signal))
  const copier = new EventCopier(rows, target, { from: head, to: head }, command.warn, undefined)
  const store = async () => {
    await copier.copy(sorter.order.length, migration.progress(`Copying ${context}`))
    await copier.verify()
  }
  await store()
  migration.say(`${context}: verified ${counted(sorter.order.length, 'event')} against the table.`)
  return {
    log: target,
    shared: () => sorter.order.length,
    async catchUp(isThorough) {
      const count = await findNewRows(sides, isThorough)
      await store()
      return count
    },
    nextSteps: async () => nextSteps(sides)
  }
}

/** The applications already use the context, but the tokens in a database that was overlooked can still be converted. */
function watch(sides: Sides): Transfer {
  const shared = sides.sorter.order.length
  return {
    shared: () => shared,
    async catchUp(isThorough) {
      if ((await findNewRows(sides, isThorough)) > 0) throw await divergedError(sides, shared)
      return 0
    },
    nextSteps: async () => 'The applications have already moved.'
  }
}

async function findNewRows({ sorter, table }: Sides, isThorough: boolean): Promise<number> {
  const before = sorter.order.length
  const problems = await sorter.findNewRows({ isThorough })
  if (problems.count > 0) throw new Error(await problems.describe(table))
  return sorter.order.length - before
}

/** Reads and converts every row that the copy would, and stores none. */
async function rehearse(
  migration: Migration,
  sides: Sides,
  { shared, problems, orderingMs }: { shared: number; problems: RowProblems; orderingMs: number }
): Promise<void> {
  const { rows, sorter, table } = sides
  const range = { from: shared, to: sorter.order.length }
  const progress = migration.progress('Checking the rows', 'rows')
  const startedMs = performance.now()
  let [count, totalBytes, largestBytes] = [0, 0, 0]
  for await (const events of rows.readValid(range, problems)) {
    for (const { bytes } of events) {
      totalBytes += bytes.length
      largestBytes = Math.max(largestBytes, bytes.length)
    }
    count += events.length
    progress?.update(count, range.to - range.from)
  }
  // Under a limit, both take the time that it allows.
  const ratio = migration.args.isGiven('rate') ? 1 : COPY_TO_DRY_RUN_RATIO
  const seconds = (orderingMs + ratio * (performance.now() - startedMs)) / 1000
  migration.say(
    `Copying ${counted(count, 'event')} (${megabytes(totalBytes)}) will take about ${formatSeconds(seconds)}.`
  )
  if (largestBytes > EVENT_BYTES_MAX)
    migration.say(
      `Warning: the largest event has ${megabytes(largestBytes)}. Raise axoniq.axonserver.max-message-size above that, and the applications' limit too.`
    )
  const rehearsal: Rehearsal = {
    shared: () => sorter.order.length,
    catchUp: () => sorter.findNewRows({ isThorough: true, ignoresProblems: true }).then(() => 0)
  }
  if (problems.count === 0) return migration.finishDryRun(sides, rehearsal)
  await new SwitchOver(migration, sides, rehearsal).preview()
  throw new Error(`${await problems.describe(table)}\nNothing was written`)
}

function megabytes(bytes: number): string {
  return `${formatCount(Math.ceil(bytes / 1e5) / 10)} MB`
}

function nextSteps({ context, table }: Sides): string {
  const settings =
    table.frameworkVersion === 4
      ? `axon-server-connector, axon.axonserver.context=${context}, and no event store of their own`
      : `Myelin's connector, axon.myelin.event-storage=aggregates, and the context ${context}`
  return `The applications can start on Myelin, with ${settings}. Start one instance of each first, because it initializes the token store.

What remains for you:
  * Deadlines and scheduled events that lived in memory are gone. Schedule them again. Those of Quartz, JobRunr or db-scheduler stay in their tables.
  * Events no longer commit in one transaction with your tables. Check the command handlers and subscribing event handlers that write to both.
  * Personal data remains in ${table.table.name}, its large objects, snapshots and dead letters, where no erasure reaches it. Delete them once you have decided to stay.
  * Snapshots were not copied. The applications take new ones.
  * Back up the context.

To go back, run "myelin export --to URL -c ${context} --follow --switch-over" with the other options of this command.`
}
