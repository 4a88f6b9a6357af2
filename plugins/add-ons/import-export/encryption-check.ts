import { rpcs } from '../../../src/client/index.js'
import { readPayloadType } from '../../../src/wire/index.js'
import { printable } from './cut.js'
import { classicView, type EventLog, type LogEvent } from './event-log.js'
import { schedulerStatus } from './schedules.js'
import { ServerLog } from './server-log.js'

/** Takes the place of the paths of encrypted fields that the source cannot list. */
const UNKNOWN_PATH = '$'
const LISTED_FIELDS_MAX = 20
/** An item of the property `fields`: TYPE:SUBJECT:FIELD. Only the type may contain a colon. */
const RULE = /^(.+):[^:]+:([^:]+)$/
const STEP = /\.[^.[]+|\[\*\]/g

interface Fields {
  readonly type: string
  readonly path: readonly string[]
}

/** Refuses to copy what the source stores encrypted, unless the target will encrypt it too (ADR 71). */
export class EncryptionCheck {
  /** @param target Undefined if the context does not exist yet. */
  constructor(
    private readonly source: EventLog,
    private readonly target: ServerLog | undefined,
    private readonly context: string
  ) {}

  async checkEvents(events: readonly LogEvent[]): Promise<void> {
    const fields = events
      .filter(({ encrypted }) => encrypted !== undefined)
      .map(event => ({ type: readPayloadType(classicView(event)).toString(), path: event.encrypted! }))
    await this.#check('events', fields)
  }

  async checkSnapshotsAndSchedules(): Promise<void> {
    const { source } = this
    if (!(source instanceof ServerLog && (await source.servesExports()))) return
    const { connection } = source
    const fields = connection.resuming(signal =>
      connection.client.call(rpcs.EventExport.ListEncryptedFields, [{}], { signal })
    )
    await this.#check('snapshots or scheduled events', fields)
  }

  async #check(what: string, fields: Iterable<Fields> | AsyncIterable<Fields>): Promise<void> {
    let isEncrypted: ReturnType<typeof matchFields> | undefined
    const exposed = new Set<string>()
    for await (const { type, path } of fields) {
      if (path.includes(UNKNOWN_PATH)) throw unknownFieldsError(this.source)
      isEncrypted ??= matchFields(await this.#targetFields())
      for (const one of path)
        if (exposed.size < LISTED_FIELDS_MAX && !isEncrypted(type, one))
          exposed.add(printable(`${one} of ${type}`))
    }
    if (exposed.size > 0)
      throw new Error(
        `The ${what} of ${this.source.name} have encrypted fields that context ${this.context} of the target would store in clear: ${[...exposed].join(', ')}. Activate the plugin encryption there, with these among its "fields", or add --ignore-plugins`
      )
  }

  /** Never cached, because an import may follow its source for days. */
  async #targetFields(): Promise<string[]> {
    const status = this.target && (await schedulerStatus(this.target.connection))
    return status?.interceptors.encryption ? status.encryptedFields : []
  }
}

/** Returns the refusal of a source that may have encrypted fields, but does not list them. */
export function unknownFieldsError({ name }: EventLog): Error {
  return new Error(
    `Cannot tell which fields of ${name} must be encrypted, because the source could not list them. If the source has used the plugin encryption, activate it in the target with all "fields" that it has ever had. Then add --ignore-plugins`
  )
}

/** Returns a test of whether the items of the property `fields` select a path, or a value that contains it. */
export function matchFields(items: readonly string[]): (type: string, path: string) => boolean {
  const stepsOf = (path = ''): string[] => path.match(STEP) ?? []
  const rules = items
    .map(item => RULE.exec(item))
    .map(rule => ({ type: rule?.[1], steps: stepsOf(rule?.[2]) }))
  return (type, path) => {
    const steps = stepsOf(path)
    const fits = (step: string, i: number) => step === steps[i] || (step === '[*]' && i < steps.length)
    return rules.some(rule => rule.type === type && rule.steps.every(fits))
  }
}
