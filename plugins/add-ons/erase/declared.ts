/** Masks the fields that an application has declared for each version of its events. Nothing here calls a server. */
import type { EraseRequest, MaskedEvent } from '../../../src/wire/generated/erasure.js'
import { READ, ServerError } from '../../../src/wire/index.js'
import { type Field, type TypeAndRevision, versionNumberOf } from './fields.js'
import type { EncryptionRule } from './identifiers.js'
import type { Masked } from './masking.js'
import { Masking } from './stored-events.js'

const FIELDS_MAX = 1000
const PATH_LENGTH_MAX = 255
const UNDECLARED_MAX = 10
const SAMPLE = { eventsPerVersion: 100, bytesMax: 1024 * 1024 }

export class DeclaredMasking extends Masking {
  /** The versions that were found but not declared, as in `Registered (version 3)`. Their personal fields are unknown. */
  readonly undeclared = new Set<string>()
  /** Some events of each version as masking leaves them, so that the application can check that it could still read them. */
  readonly sample: MaskedEvent[] = []
  readonly #declared: ReadonlySet<string>
  readonly #sampled = new Map<string, { count: number; bytes: number }>()
  /** Each version has its own share of the sample, so that none can crowd out another. */
  readonly #versionBytesMax: number

  /** Throws AXONIQ-2311 if the request exceeds a bound. `hold` accounts for the memory of the sample. */
  constructor(
    { tagKey, tagValue, version }: EraseRequest,
    rules: readonly EncryptionRule[],
    private readonly hold: (bytes: number) => void
  ) {
    super(fieldsOf(version), { key: tagKey, id: tagValue }, rules)
    this.#declared = new Set(version.map(({ type, number }) => `${number} ${type}`))
    this.#versionBytesMax = SAMPLE.bytesMax / version.filter(({ path }) => path.length > 0).length
  }

  override add(payload: TypeAndRevision, masked: Masked): void {
    super.add(payload, masked)
    const { type, revision } = payload
    const number = versionNumberOf(revision)
    const key = `${number} ${type}`
    const isDeclared = this.#declared.has(key) || this.#declared.has(`0 ${type}`)
    if (!isDeclared && this.undeclared.size < UNDECLARED_MAX)
      this.undeclared.add(`${type} (version ${number})`)

    const { event } = masked
    const { count, bytes } = this.#sampled.get(key) ?? { count: 0, bytes: 0 }
    if (event === undefined || count === SAMPLE.eventsPerVersion) return
    if (count > 0 && bytes + event.length > this.#versionBytesMax) return
    this.hold(event.length)
    this.#sampled.set(key, { count: count + 1, bytes: bytes + event.length })
    this.sample.push({ type, revision, data: READ.event(event).message!.payload.data })
  }

  /** Describes where the data stays, without quoting it. */
  get remainders(): string[] {
    const fields = [this.remainingFields, this.identifierFields, this.keptIdentifiers, this.keptFields]
    return [
      ...Array.from(this.remainingTags, key => `tag ${key}`),
      ...new Set(fields.flatMap(each => [...each].map(field => `field ${field}`))),
      ...Array.from(this.keptKeys, field => `keys of field ${field}`),
      ...(this.values.isIncomplete ? ['copies of some values, which were too many to look for'] : [])
    ]
  }
}

function fieldsOf(versions: EraseRequest['version']): Field[] {
  if (versions.reduce((sum, { path }) => sum + path.length, 0) > FIELDS_MAX)
    throw new ServerError('AXONIQ-2311', `An erasure may declare at most ${FIELDS_MAX} fields`)
  return versions.flatMap(({ type, number: version, path: paths }) =>
    paths.map(dotted => {
      const steps = dotted.length > PATH_LENGTH_MAX ? null : dotted.match(/\[\*\]|[^.[\]]+/g)
      if (steps === null || version < 1)
        throw new ServerError(
          'AXONIQ-2311',
          `A personal field needs a version of at least 1, and a path of 1 to ${PATH_LENGTH_MAX} characters`
        )
      const path = `$.${dotted}`
      return {
        text: `${type}@${version}:${path}`,
        type,
        version,
        mayHoldMaps: true,
        path,
        steps: steps.map(step => ({ name: step === '[*]' ? undefined : step, isDeep: false })),
        replacement: undefined
      }
    })
  )
}
