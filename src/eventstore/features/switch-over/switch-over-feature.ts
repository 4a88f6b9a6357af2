import type { CommittedEntry } from '../../../consensus/index.js'
import { decodeEntryHeader, type EntryHeader, encodeEntry, entryBody } from '../../core/entry.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import {
  type ApiServices,
  type BackgroundServices,
  defineFeature,
  type FeatureState,
  type StateServices
} from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'

const SWITCH_OVER_FEATURE_VERSION = 8

const SwitchOverEntry = {
  /** Body: a `Naming` and the `name` that the context gives up, as JSON. */
  retire: 80,
  /** Body: a `Naming`, as JSON. */
  arm: 81
} as const

/** Identifies the period in which a context has one name. Stored as JSON. */
export interface Naming {
  /** The cluster and the id of the context. A restored copy has the state of its source, and may replay its log, but is another context. */
  readonly owner: string
  /** See `ContextDefinition.nameRevision`. */
  readonly revision: number
}

export interface SwitchOverDeps {
  readonly schedules: { arm(): void; disarm(): void }
  readonly plugins: { advanceEpoch(): void }
  readonly transformations: { addFormerName(name: string): void }
}

/** Records the newest name revision in a context's own log, which also reaches the nodes whose cluster metadata lags (ADR 78). */
export class SwitchOverState implements FeatureState<Naming | undefined> {
  #store: ApiServices | undefined

  constructor(
    private readonly context: StateServices,
    private saved: Naming | undefined,
    private readonly deps: SwitchOverDeps
  ) {}

  /** Whether the log has ended the name under which this replica was opened. */
  get isRetired(): boolean {
    const { owner, revision } = namingOf(this.context.options)
    return this.#revisionOf(owner) > revision
  }

  /** Whether this replica is giving up its name, or has got one under which no switch-over has armed it yet. */
  get isChangingName(): boolean {
    return this.isRetired || namingOf(this.context.options).revision > (this.saved?.revision ?? 0)
  }

  prepare(): undefined {}

  /** Ignores an entry that is repeated or outdated. */
  apply({ kind }: EntryHeader, { data }: CommittedEntry): void {
    const { name, ...naming }: Naming & { name: string } = JSON.parse(entryBody(data).toString())
    const { schedules, plugins, transformations } = this.deps
    const known = this.#revisionOf(naming.owner)
    if (kind === SwitchOverEntry.retire) {
      if (naming.revision <= known) return
      schedules.disarm()
      // A leader may have proposed appends before it has applied this entry.
      plugins.advanceEpoch()
      transformations.addFormerName(name)
    } else {
      if (naming.revision < known || naming.owner !== namingOf(this.context.options).owner) return
      schedules.arm()
    }
    this.saved = naming
    this.#closeIfRetired()
  }

  save(): Naming | undefined {
    return this.saved
  }

  startWork({ store }: BackgroundServices): void {
    this.#store = store
    this.#closeIfRetired()
  }

  #revisionOf(owner: string): number {
    return this.saved?.owner === owner ? this.saved.revision : 0
  }

  #closeIfRetired(): void {
    if (this.isRetired) this.#store?.giveUpName()
  }
}

/** The steps of a switch-over that are entries in a context's log. All are idempotent. */
export class SwitchOverApi {
  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<SwitchOverState>
  ) {}

  /** Whether this replica refuses all calls until it is reopened under its next name. */
  get isRetired(): boolean {
    return this.state.current.isRetired
  }

  /** See `SwitchOverState.isChangingName`. */
  get isChangingName(): boolean {
    return this.state.current.isChangingName
  }

  /** Rejects with AXONIQ-2311 unless all members support switch-overs. */
  requireSupport(): Promise<void> {
    return this.store.requireFeatureVersion(SWITCH_OVER_FEATURE_VERSION, 'A switch-over')
  }

  /** Disarms the context, and closes each replica that has its present name. No later entry stores a client's events under that name. */
  retire(): Promise<void> {
    const { owner, revision } = namingOf(this.store.options)
    return this.#propose(SwitchOverEntry.retire, { owner, revision: revision + 1, name: this.store.name })
  }

  /** Arms the context, unless it has been retired meanwhile. Closes each replica that still has an earlier name. */
  arm(): Promise<void> {
    return this.#propose(SwitchOverEntry.arm, namingOf(this.store.options))
  }

  async #propose(kind: number, body: Naming & { readonly name?: string }): Promise<void> {
    const { store } = this
    await this.requireSupport()
    await store.propose(encodeEntry(store.header(kind), Buffer.from(JSON.stringify(body))), 'exempt')
  }
}

function namingOf({ cluster = '', contextId, nameRevision = 0 }: ContextOptions): Naming {
  return { owner: `${cluster}/${contextId}`, revision: nameRevision }
}

/** Ends the use of a context under one name, and arms it under the next. */
export const switchOverFeature = defineFeature({
  name: 'switchOver',
  entryKinds: SwitchOverEntry,
  featureVersion: SWITCH_OVER_FEATURE_VERSION,
  open: (context, saved: Naming | undefined, deps: SwitchOverDeps) =>
    new SwitchOverState(context, saved, deps),
  cut: () => undefined,
  serve: (store, state) => new SwitchOverApi(store, state),
  async recover({ remaining }, saved) {
    for await (const { data } of remaining())
      if (decodeEntryHeader(data).kind === SwitchOverEntry.retire)
        return { bypassesFence: true, claim: () => undefined, finish: async () => saved }
    return undefined
  }
})
