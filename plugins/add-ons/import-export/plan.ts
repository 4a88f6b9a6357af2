import type { ContextJson, NodeJson } from '../../../src/api/index.js'
import { type ParsedArguments, UsageError } from '../../../src/cli/options.js'
import { counted, formatCount, Progress } from '../../../src/cli/progress.js'
import { rpcs } from '../../../src/client/index.js'
import { escapeLine } from '../../../src/kernel/index.js'
import { CallError, type Connection } from './connection.js'
import type { CommandContext, Connections } from './connections.js'
import { describeCut, locateCut, parseCut } from './cut.js'
import { EncryptionCheck, unknownFieldsError } from './encryption-check.js'
import type { EventLog, TokenRange } from './event-log.js'
import { FileLog } from './file-log.js'
import { openInput } from './input.js'
import { preflight } from './preflight.js'
import { schedulerStatus } from './schedules.js'
import { ServerLog } from './server-log.js'
import { checkContextName, describePlugins } from './target-context.js'

/** What an import will do for one context. */
export interface Plan {
  /** The name of the target context. */
  readonly context: string
  readonly sourceContext: string
  readonly source: EventLog
  /** Undefined if the context has to be created. */
  readonly target: ServerLog | undefined
  /** Whether the source can list its scheduled events. */
  readonly listsSchedules: boolean
  /** The events to copy. */
  readonly range: TokenRange
  /** The events that an earlier run has copied. */
  readonly existing: TokenRange
  /** Undefined with `--ignore-plugins`. */
  readonly encryption: EncryptionCheck | undefined
  /** Describes the plan to the user. */
  readonly lines: readonly string[]
}

/** Decides what an import will do, and checks that it can. It writes nothing. */
export class Planner {
  #listing: Connection | undefined

  constructor(
    private readonly args: ParsedArguments,
    private readonly command: CommandContext,
    private readonly connections: Connections,
    private readonly signal: AbortSignal
  ) {}

  /** Yields one plan per context. Throws if any of them cannot be imported. */
  async *plans(): AsyncGenerator<Plan> {
    const { args } = this
    checkOptions(args)
    const contexts = await this.command.server.get<ContextJson[]>('/v1/public/context')
    const names = await this.#sourceContexts()
    if (names.length > 1 && (args.text('into') ?? args.text('file') ?? args.text('until')) !== undefined)
      throw new Error(
        `--into, --file and --until apply to one context. Choose one of ${names.join(', ')} with -c`
      )
    if (names.length > 1 && !args.isGiven('context') && !args.has('all'))
      throw new Error(`The source has the contexts ${names.join(', ')}. Choose some with -c, or add --all`)
    for (const name of names) {
      const context = args.nonEmpty('into', name)
      checkContextName(context)
      const source = await this.#openSource(name)
      const description = contexts.find(other => other.context === context)
      const target =
        description &&
        new ServerLog(await this.connections.toServer(context), description.dcbContext === true)
      if (target !== undefined) checkKinds(source, target, context)
      if (source instanceof ServerLog && context === name && (await this.#isTargetCluster(source.connection)))
        throw new Error(
          `The source and the target are both ${source.name}. Choose the target server with -S, or another context with --into`
        )
      const status = source instanceof ServerLog ? await schedulerStatus(source.connection) : undefined
      // Only Myelin reports a status.
      if (status !== undefined && args.isGiven('until'))
        throw new Error(
          `--until could split a transaction, and would not copy encryption keys. The source is Myelin, so run "myelin recover-context -c ${name} --into NAME --until ${args.text('until')}" there`
        )
      if (status === undefined && args.has('switch-over'))
        throw new Error(
          `--switch-over needs a source that lists its scheduled events, and ${source.name} does not`
        )
      if (status?.isDisarmedCopy && args.has('switch-over'))
        throw new Error(
          `${source.name} is a disarmed copy, whose own source may still publish its scheduled events. If it does not, run "myelin arm-context -c ${name}" before --switch-over`
        )
      if (source instanceof ServerLog && !args.has('ignore-plugins') && (await source.servesExports())) {
        if (status === undefined) throw unknownFieldsError(source)
        const inTarget = target && (await schedulerStatus(target.connection))
        checkInterceptors(
          { context: name, interceptors: status.interceptors },
          { context, interceptors: inTarget?.interceptors ?? {} }
        )
        const exposed = status.encryptedFields.filter(field => !inTarget?.encryptedFields.includes(field))
        if (exposed.length > 0)
          throw new Error(
            `The source encrypts fields that context ${context} of the target would store in clear: ${escapeLine(exposed.join(', '))}. Add them to the target's "fields", or add --ignore-plugins`
          )
      }
      yield {
        sourceContext: name,
        listsSchedules: status !== undefined,
        ...(await this.#plan(context, source, target))
      }
    }
  }

  /** Returns the contexts that the source lists now for this token, or undefined if the user has chosen some or the source does not list them. */
  async listContexts(): Promise<string[] | undefined> {
    if (this.args.list('context').length > 0 || this.args.list('from').length === 0) return undefined
    // Not every cluster has a context `default`, and Axon Server's standard edition has no `_admin`.
    this.#listing ??= await this.connections.toSource('default').catch((error: Error) => {
      if (!/^AXONIQ-(1001|1302)$/.test((error.cause as { code?: string }).code ?? '')) throw error
      return this.connections.toSource('_admin').catch(() => {
        throw new Error(`${error.message}. Name the contexts to copy with -c`)
      })
    })
    const connection = this.#listing
    const listed = await connection.probe(() => connection.list(rpcs.ContextAdminService.GetContexts, {}))
    const names =
      listed instanceof CallError
        ? []
        : listed
            .map(({ name }) => name)
            .filter(name => !name.startsWith('_'))
            .map(escapeLine)
    return names.length > 0 ? names.sort() : undefined
  }

  async #sourceContexts(): Promise<string[]> {
    const names = (await this.listContexts()) ?? [...new Set(this.args.list('context'))]
    if (names.length > 0) return names
    // Only a source that serves events under a made-up name is known to have no other contexts.
    if (this.args.list('from').length > 0 && !(await this.connections.unknownContextHead()))
      throw new Error(
        'The source does not list its contexts for this token, so some could be left behind. Name all that you want to copy with -c, such as -c default'
      )
    return ['default']
  }

  async #openSource(context: string): Promise<EventLog> {
    const file = this.args.text('file')
    if (file === undefined) return this.connections.openSource(context)
    const { args, signal } = this
    const input = await openInput(file, signal)
    const options = { renumber: args.has('renumber'), allowsIncomplete: args.has('allow-incomplete'), signal }
    return FileLog.open(
      input,
      options,
      new Progress(this.command.terminal, `Reading ${input.name}`, 'events')
    )
  }

  async #plan(
    context: string,
    source: EventLog,
    target: ServerLog | undefined
  ): Promise<Omit<Plan, 'sourceContext' | 'listsSchedules'>> {
    const until = parseCut(this.args, 'until')
    const all = await source.range()
    const progress = new Progress(this.command.terminal, `Checking ${context}`, 'events')
    const cut = until && (await locateCut(source, all, until))
    const range = { from: all.from, to: cut ?? all.to }
    const encryption = this.args.has('ignore-plugins')
      ? undefined
      : new EncryptionCheck(source, target, context)
    const { existing, uncheckedEvents } = await preflight(source, range, target, progress, encryption)
    if (existing.to > 0 && existing.from >= existing.to && !this.args.has('append'))
      throw new Error(
        `Context ${context} has ${counted(existing.to, 'event')}, and ${source.name} has none of them, so nothing shows that the two belong together. If they do, add --append`
      )
    if (cut !== undefined && existing.to > cut)
      throw new Error(
        `Context ${context} already has the events up to token ${existing.to - 1}, which is after the cut. Choose a new context with --into`
      )
    const state =
      target === undefined
        ? 'will be created'
        : existing.to === 0
          ? 'is empty'
          : `already has ${formatCount(Math.min(existing.to, range.to) - range.from)} of them`
    const lines = [
      `${context}: ${counted(range.to - range.from, 'event')} in ${source.name} (${source.isDcb ? 'DCB' : 'classic'}). The target ${state}.`,
      ...source.warnings,
      ...(cut === undefined ? [] : await describeCut(source, all, cut)),
      ...(target === undefined ? [] : await describePlugins(this.command.server, context))
    ]
    if (uncheckedEvents > 0)
      lines.push(
        `Warning: there are too many aggregates to check in advance. The sequence numbers of ${counted(uncheckedEvents, 'event')} are checked when they are stored.`
      )
    return { context, source, target, range, existing, encryption, lines }
  }

  async #isTargetCluster(source: Connection): Promise<boolean> {
    const request = { clientId: 'myelin-cli', componentName: 'myelin-cli' }
    const { primary } = await source.get(rpcs.PlatformService.GetPlatformServer, request)
    const nodes = await this.command.server.get<NodeJson[]>('/v1/public')
    return nodes.some(
      ({ name, hostName, grpcPort }) =>
        name === primary?.nodeName && hostName === primary.hostName && grpcPort === primary.grpcPort
    )
  }
}

function checkOptions(args: ParsedArguments): void {
  // An unset variable in a script must not select all contexts, or another server.
  for (const name of ['context', 'from'])
    if (args.isGiven(name) && args.list(name).length === 0)
      throw new UsageError(`--${name} must not be empty`)
  const [hasFile, hasFrom] = [args.text('file') !== undefined, args.list('from').length > 0]
  if (hasFile && hasFrom) throw new UsageError('Give either --from or --file')
  if (!hasFile && !hasFrom && args.text('into') === undefined)
    throw new UsageError(
      'Name the source: a server with --from HOST:PORT, or a file with --file. To copy a context of this server, give -c and --into'
    )
  for (const name of ['follow', 'switch-over'])
    if (args.has(name) && (hasFile || args.text('until') !== undefined))
      throw new UsageError(`--${name} cannot be combined with --file or --until`)
  if (args.has('renumber') && (!hasFile || args.text('until') !== undefined))
    throw new UsageError('--renumber needs --file, and cannot be combined with --until')
  parseCut(args, 'until')
}

/**
 * Throws unless each plugin that intercepts the source's events is active in both contexts. The import stores events as the source serves
 * them. With `encryption`, it would otherwise store plaintext, or, if the plugin is paused, ciphertext without its keys.
 */
function checkInterceptors(
  source: { context: string; interceptors: Record<string, boolean> },
  target: typeof source
): void {
  for (const name of Object.keys(source.interceptors)) {
    const lacking = [source, target].find(({ interceptors }) => interceptors[name] !== true)
    if (lacking !== undefined)
      throw new Error(
        `The plugin ${escapeLine(name)} intercepts the events of context ${source.context}, but is not active in context ${lacking.context} of the ${lacking === source ? 'source' : 'target'}, so the copy could be unprotected or unreadable. Create the target context, and activate the plugin in both, or add --ignore-plugins`
      )
  }
}

function checkKinds(source: EventLog, target: ServerLog, context: string): void {
  if (source.isDcb && !target.isDcb)
    throw new Error(
      `The source is a DCB context, but ${target.name} is classic. Convert it with "myelin convert-context -c ${context}", or choose a new context with --into`
    )
  if (!source.isDcb && target.isDcb)
    throw new Error(
      `The source is a classic context, but ${target.name} is a DCB context. Choose a new context with --into. You can convert the copy afterwards`
    )
}
