import { setTimeout as delay } from 'node:timers/promises'
import type { Terminal } from '../../../src/cli/cli-command.js'
import type { AdminClient } from '../../../src/cli/commands/admin/admin-client.js'
import { describeRecord, fetchErasures } from '../../../src/cli/commands/admin/erasures.js'
import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import { confirmName } from '../../../src/cli/commands/admin/prompts.js'
import { type ParsedArguments, UsageError } from '../../../src/cli/options.js'
import { counted, Progress } from '../../../src/cli/progress.js'
import { type Client, MyelinError, Rejection, rpcs } from '../../../src/client/index.js'
import { formatList } from '../../../src/kernel/index.js'
import { type Transformation, TransformationState } from '../../../src/wire/generated/event.js'
import { findCopies } from './copies.js'
import { cancelErasure, isErasure, newestTransformation, resumedTokens, startCompaction } from './erasure.js'
import { Execution, POLL_INTERVAL_MS, retrying } from './execution.js'
import { type Field, parseField } from './fields.js'
import { fetchEncryptionRules } from './identifiers.js'
import { fetchMemberProgress, type MemberProgress } from './members.js'
import {
  describeMasking,
  type Findings,
  formatAmount,
  formatPreview,
  list,
  objectionsTo,
  remainderWarnings
} from './preview.js'
import { checkConditions, Scanner, type Selection, type Subject } from './selection.js'
import { Masking, sampleVersions, selectMasked, selectWhole } from './stored-events.js'

const { ACTIVE, APPLYING } = TransformationState
const EXIT_CODES = { noMatch: 3, unfinished: 4, refused: 5, interrupted: 130 }
const DEFAULT_TIMEOUT_MS = 60_000
/** An event is too large, or the upgrade is not complete. */
const REFUSAL_CODES = ['AXONIQ-2001', 'AXONIQ-2311']
const READ_MODELS =
  "Also remove it from your applications' read models and caches; see docs/how-to/forget-a-person.md."

/** Printed if no event matches. The previous erasure may be unrelated, so this must not claim that the selected data is gone. */
const PREVIOUS_IS_COMPLETE = 'It is complete on every member, but it may have been about other events.'

interface Result {
  readonly text: string
  readonly exitCode: number
}

/** What a run has found, before it changes anything. */
interface Plan extends Findings {
  readonly scanner: Scanner
  /** The newest transformation, if it may have left old content of the selection on the disks. */
  readonly earlier: Transformation | undefined
  /** The tokens of `earlier`, if it was interrupted before it was applied. */
  readonly resumed: readonly number[] | undefined
}

/** Implements `myelin erase`. */
export async function eraseCommand(
  args: ParsedArguments,
  server: AdminClient,
  warn: (text: string) => void,
  terminal: Terminal
): Promise<Result> {
  const conditions = args.operands.filter(operand => operand.trim() !== '')
  const subjects = readSubjects(args)
  const fields = args.values('field').map(parseField)
  if (conditions[0]?.startsWith('$')) throw new UsageError('give --field before each field')
  if (conditions.length + subjects.length + Number(args.has('cancel')) !== 1)
    throw new UsageError('give exactly one of --aggregate, --tag, conditions in quotes, and --cancel')
  if (args.has('cancel') && args.has('dry-run')) throw new UsageError('--cancel has no --dry-run')
  if (conditions[0] !== undefined)
    await checkConditions(conditions[0]).catch(({ message }: Error) => {
      throw new UsageError(message)
    })
  const context = args.nonEmpty('context', 'default')
  const waitMs = args.durationMs('timeout') ?? DEFAULT_TIMEOUT_MS
  if (fields.length > 0 || subjects[0]?.key !== undefined) await requireRecording(server, context)
  const client = await server.connect(context)
  try {
    const run = new EraseRun({
      args,
      server,
      client,
      context,
      subject: subjects[0],
      fields,
      waitMs,
      warn,
      terminal
    })
    return await (args.has('cancel') ? run.cancel() : run.erase(conditions[0]))
  } finally {
    await client.close()
  }
}

async function requireRecording(server: AdminClient, context: string): Promise<void> {
  const { isRecording } = await fetchErasures(server, context, { limit: 1, copies: false })
  if (!isRecording)
    throw new Error(
      'Nothing was changed, because not all members have reported that they support --field and --tag. Upgrade and start all members'
    )
}

function readSubjects(args: ParsedArguments): Subject[] {
  const tags = args.values('tag').map(tag => {
    const [, key, id] = /^([^=]+)=(.+)$/s.exec(tag) ?? []
    if (id === undefined) throw new UsageError('--tag must have the form KEY=VALUE, such as customer=7')
    return { key, id }
  })
  const id = args.text('aggregate')
  return id === undefined ? tags : [...tags, { key: undefined, id }]
}

class EraseRun {
  constructor(
    private readonly deps: {
      readonly args: ParsedArguments
      readonly server: AdminClient
      readonly client: Client
      readonly context: string
      readonly subject: Subject | undefined
      readonly fields: readonly Field[]
      readonly waitMs: number
      readonly warn: (text: string) => void
      readonly terminal: Terminal
    }
  ) {}

  async cancel(): Promise<Result> {
    const { client, context } = this.deps
    const newest = await newestTransformation(client)
    if (newest?.state !== ACTIVE || !isErasure(newest))
      throw new Error(`context ${context} has no erasure that can be cancelled`)
    const { id } = newest.transformationId!
    await cancelErasure(client, id)
    return this.#result(0, [`Cancelled erasure ${id}. No event was changed.`], { cancelled: id })
  }

  async erase(conditions: string | undefined): Promise<Result> {
    const { args, server, client, context, subject, fields, warn, terminal } = this.deps
    // An empty transaction tests the permission. Once the events are erased, a repeated search could not tell whom they were about.
    if (args.has('notify')) await retrying(() => responsesOf(client.call(rpcs.EventStore.AppendEvent, [])))
    const plan = await retrying(() => this.#plan(conditions))
    const { selection, copies, search } = plan
    const { masking, remaining } = search
    const skipped = selection.skippedTokens.length
    const warnings = remainderWarnings(plan)
    const objections = masking ? objectionsTo(masking, args.values('allow-missing')) : []
    // The output of a script, which must pass --yes, tends to be kept.
    const showsValues = args.has('dry-run') || !args.has('yes')
    const counts = {
      events: selection.tokens.length,
      snapshots: copies.snapshotCount,
      scheduled: copies.scheduled.length,
      [masking ? 'unreadable' : 'tagged']: skipped,
      alreadyErased: selection.erasedTokens.length,
      unattributed: [...remaining],
      warnings,
      ...(masking && { objections, ...describeMasking(masking, showsValues) })
    }
    const hasEvents = selection.allTokens.length + counts.scheduled > 0
    // A misspelled field or tag key must not pass for a success, just because the identifier has snapshots.
    const isExact = !masking && subject?.key === undefined
    const isMatching = hasEvents || (counts.snapshots > 0 && (isExact || search.hasLostEvents))
    const hasWork =
      (isMatching && counts.events + counts.snapshots + counts.scheduled > 0) || plan.resumed !== undefined
    const where = `context ${context} at ${server.server}`
    const noMatch = masking?.selectedCount
      ? `No field occurs in the ${counted(masking.selectedCount, 'selected event')}`
      : 'No events match'
    const preview = [
      isMatching ? formatPreview(where, plan, showsValues) : `${noMatch} in ${where}.`,
      ...warnings
    ].join('\n')
    const skipFlag = masking ? 'skip-unreadable' : 'skip-tagged'
    const needsSkip = skipped > 0 && !args.has(skipFlag)
    const isRefused = needsSkip || (isMatching && objections.length > 0)
    const selectionCode = isRefused ? EXIT_CODES.refused : isMatching ? 0 : EXIT_CODES.noMatch
    if (isRefused || args.has('dry-run') || (!hasWork && plan.earlier === undefined)) {
      const reason = isRefused && !needsSkip ? ', because of the objections above' : ''
      const advice = needsSkip && hasWork ? ` Add --${skipFlag} to erase the other events.` : ''
      if (!server.isJson) terminal.print(`${preview}\n`)
      for (const objection of objections) warn(objection)
      return this.#result(selectionCode, [`Nothing was changed${reason}.${advice}`], {
        ...counts,
        changed: false
      })
    }

    for (const text of [preview, ...objections]) warn(text)
    if (hasWork) await confirmName(args, context, 'This cannot be undone.')
    const signal = terminal.interruption()
    const execution = this.#execution(signal)
    try {
      const id = hasWork ? await execution.erase(plan, plan.resumed) : plan.earlier!.transformationId!.id
      if (hasWork) await retrying(() => this.#nameLateEvents(plan, conditions), signal)
      const late = [...remaining].slice(counts.unattributed.length)
      if (late.length > 0) {
        warnings.push(`Warning: These may hold the same data too, and have not been erased:${list(late)}`)
        warn(warnings.at(-1)!)
        counts.unattributed = [...remaining]
      }
      if (args.has('notify') && isMatching) await execution.notify(plan, fields)
      else if (args.has('notify')) warn('Nothing matches, so no event myelin.Erased was appended.')
      const { unfinished, wasFinished } = await retrying(() => this.#compact(id, signal), signal)
      const what = fields.length > 0 ? `${formatList(fields.map(({ text }) => text))} in ` : ''
      const lines = [
        hasWork
          ? `Erased ${what}${formatAmount(plan)} in context ${context}.`
          : `${isMatching ? '' : `${noMatch}, so nothing more was erased. `}Checked the previous erasure, ${id}.`,
        ...(skipped > 0
          ? [`Not erased: ${counted(skipped, 'event')} ${masking ? 'that cannot be read' : 'with DCB tags'}.`]
          : []),
        ...(isMatching || unfinished?.length !== 0 ? describeMembers(unfinished) : [PREVIOUS_IS_COMPLETE]),
        ...(isMatching ? [...(await describeRecord(server, context, id)), READ_MODELS] : []),
        ...(warnings.length > 0 ? ['Some of the data may remain; see the warnings above.'] : [])
      ]
      // A search no longer matches what it has erased, which is no failure for the run that finishes the work.
      const finishedCode = hasWork || (conditions !== undefined && !wasFinished) ? 0 : selectionCode
      const exitCode = unfinished?.length === 0 ? finishedCode : EXIT_CODES.unfinished
      return this.#result(exitCode, lines, { ...counts, changed: hasWork, transformation: id, unfinished })
    } catch (error) {
      const advice = (await this.#cancelIfRefused(error))
        ? 'The erasure has been cancelled.'
        : 'The erasure is not finished. Repeat the command to continue it.'
      if (!signal.aborted) throw new Error(`${(error as Error).message}\n${advice}`, { cause: error })
      warn(`Interrupted. ${advice}`)
      return { text: '', exitCode: EXIT_CODES.interrupted }
    }
  }

  async #plan(conditions: string | undefined): Promise<Plan> {
    const { args, client, context, subject, fields, warn } = this.deps
    const newest = await newestTransformation(client)
    const id = newest?.transformationId?.id
    if (newest?.state === ACTIVE && !isErasure(newest))
      throw new Error(
        `Nothing was changed, because transformation ${id} (${JSON.stringify(newest.description)}) is open in context ${context}. Whoever started it must apply or cancel it first`
      )
    // While events are being rewritten, a search would see a mix of old and new ones.
    if (newest?.state === APPLYING) await this.#awaitApplied(id!)

    const scanner = await Scanner.open(client, this.#progress('Searching', 'events'))
    const masking =
      fields.length > 0 ? new Masking(fields, subject, await fetchEncryptionRules(client)) : undefined
    const selection = await this.#select(scanner, conditions, masking)
    if (masking) await sampleVersions(client, scanner.firstToken, masking)
    const hasLostEvents = scanner.firstToken > 0
    const keepsSnapshots = args.has('keep-snapshots')
    const { aggregates } = selection
    const search = {
      subject,
      aggregates,
      masking,
      keepsSnapshots,
      hasLostEvents,
      remaining: new Set<string>()
    }
    const copies = await findCopies(client, search, this.#progress('Looking for copies', 'items'))
    if (hasLostEvents) {
      warn(
        `Retention has deleted the events before token ${scanner.firstToken}, so they were not searched. Their content may remain in the journal.`
      )
      if (copies.snapshotCount > 0)
        warn(
          'An aggregate that has lost events cannot be loaded once its snapshots are erased; see --keep-snapshots.'
        )
    }
    const findings = { selection, copies, search, scanner }
    if (newest?.state !== ACTIVE)
      return {
        ...findings,
        // Whoever blanked the events may not have compacted the context.
        earlier: newest && (isErasure(newest) || selection.erasedTokens.length > 0) ? newest : undefined,
        resumed: undefined
      }
    const resumed = resumedTokens(newest, { tokens: selection.tokens, fields })
    if (resumed === undefined)
      throw new Error(
        `Nothing was changed, because erasure ${id} of other events or fields is open in context ${context}. If it was interrupted, repeat its command, or discard it with "myelin erase -c ${context} --cancel"`
      )
    warn(`Continuing erasure ${id}, which has prepared ${counted(newest.sequence + 1, 'event')}.`)
    return { ...findings, earlier: newest, resumed }
  }

  async #select(
    scanner: Scanner,
    conditions: string | undefined,
    masking: Masking | undefined
  ): Promise<Selection> {
    const { client, subject } = this.deps
    const progress = this.#progress('Reading', 'events')
    if (subject?.key !== undefined) {
      const tokens = await scanner.findTagged(subject.key, subject.id)
      return masking ? selectMasked(client, tokens, masking, progress) : selectWhole(client, tokens, progress)
    }
    const found = await (subject ? scanner.selectAggregate(subject.id) : scanner.selectMatching(conditions!))
    return masking ? selectMasked(client, found.allTokens, masking, progress) : found
  }

  /** A scheduled event that falls due is missed by both searches. It is not erased here, because the operator has not seen it. */
  async #nameLateEvents({ scanner, search }: Plan, conditions: string | undefined): Promise<void> {
    const { masking, remaining } = search
    const fresh = masking && new Masking(masking.fields, masking.subject, masking.rules)
    const { tokens, skippedTokens } = await this.#select(await scanner.resume(), conditions, fresh)
    for (const token of [...tokens, ...skippedTokens])
      remaining.add(`event ${token} (appended in the meantime; repeat the command)`)
  }

  /** An open erasure blocks all other transformations, so one that the server will not accept is not left behind. */
  async #cancelIfRefused(error: unknown): Promise<boolean> {
    const isInvalid = error instanceof MyelinError && REFUSAL_CODES.includes(error.code)
    if (!(isInvalid || error instanceof Rejection)) return false
    return this.cancel().then(
      () => true,
      () => false
    )
  }

  #execution(signal: AbortSignal): Execution {
    const { client, server, context, fields } = this.deps
    return new Execution({
      client,
      fields,
      signal,
      progress: (label, unit) => this.#progress(label, unit),
      awaitApplied: id => this.#awaitApplied(id, signal),
      mayBeCompacted: async id => isCompacted(await fetchMemberProgress(server, context, id))
    })
  }

  async #awaitApplied(id: string, signal?: AbortSignal): Promise<void> {
    const { client, server, context, terminal } = this.deps
    const progress = this.#progress('Rewriting files', 'events')
    let total = 0
    while ((await newestTransformation(client, signal))?.state === APPLYING) {
      const members = (await fetchMemberProgress(server, context, id).catch(() => undefined)) ?? []
      const left = Math.max(0, ...members.map(({ eventsLeft }) => eventsLeft))
      const blocked = members.find(({ eventsLeft, obstacle }) => eventsLeft > 0 && obstacle !== undefined)
      total = Math.max(total, left)
      if (blocked !== undefined) terminal.showStatus(`${blocked.node} is waiting: ${blocked.obstacle}`)
      else if (total > 0) progress.update(total - left, total)
      else terminal.showStatus('Rewriting files')
      await delay(POLL_INTERVAL_MS, undefined, { signal })
    }
  }

  /** Compacts the context and waits for its members. `unfinished` is undefined if their progress cannot be found out. */
  async #compact(
    id: string,
    signal: AbortSignal
  ): Promise<{ unfinished: MemberProgress[] | undefined; wasFinished: boolean }> {
    const { client, server, context, terminal, waitMs } = this.deps
    let members = await fetchMemberProgress(server, context, id)
    const wasFinished = members?.every(({ oldContent }) => oldContent === 'erased') === true
    if (!isCompacted(members)) await startCompaction(client, signal)
    for (
      const endMs = performance.now() + waitMs;
      ;
      members = await fetchMemberProgress(server, context, id)
    ) {
      const unfinished = members?.filter(({ oldContent }) => oldContent !== 'erased')
      if (!unfinished?.length || performance.now() >= endMs) return { unfinished, wasFinished }
      terminal.showStatus(
        `Waiting for ${unfinished.map(({ node }) => node).join(', ')} to erase the old content`
      )
      await delay(POLL_INTERVAL_MS, undefined, { signal })
    }
  }

  #progress(label: string, unit: string): Progress {
    return new Progress(this.deps.terminal, label, unit)
  }

  #result(exitCode: number, lines: readonly string[], json: object): Result {
    return { text: `${this.deps.server.isJson ? JSON.stringify(json) : lines.join('\n')}\n`, exitCode }
  }
}

function isCompacted(members: readonly MemberProgress[] | undefined): boolean {
  return members?.some(({ oldContent }) => oldContent === 'erasing' || oldContent === 'erased') === true
}

function describeMembers(unfinished: readonly MemberProgress[] | undefined): string[] {
  if (unfinished?.length === 0) return ['Every member has erased the old content from its disks.']
  if (unfinished === undefined)
    return [
      'The members erase the old content from their disks in the background, until their metric myelin.transformation.old.content is 0. This node cannot report their progress without the plugin dashboard.'
    ]
  return [
    ...unfinished.map(
      ({ node, obstacle = 'it is still working' }) =>
        `${node} has not yet erased the old content from its disks: ${obstacle}`
    ),
    'The erasure continues in the background. Repeat the command to check it.'
  ]
}
