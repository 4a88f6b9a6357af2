import assert from 'node:assert'
import type { SegmentDirectory } from '../../storage/index.js'
import type { Feature, FeatureState } from './feature.js'
import { KeyKind } from './state/keys.js'
import type { FeatureCheckpoints, StateSchema } from './state-schema.js'

/** A feature together with its options and dependencies. */
export interface ConfiguredFeature {
  readonly feature: Feature
  readonly options: unknown
  /** The features that `feature` depends on, keyed by their names in its `deps`. */
  readonly uses: Readonly<Record<string, Feature>>
}

type StateProviders<Deps> = {
  readonly [Name in keyof Deps]: Name extends 'options'
    ? Deps[Name]
    : { open(...args: never[]): Deps[Name] | Promise<Deps[Name]> }
}

type ApiProviders<Deps> = {
  readonly [Name in keyof Deps]: Name extends 'options' ? Deps[Name] : { serve(...args: never[]): Deps[Name] }
}

/**
 * Binds each dependency of a feature to a provider. The provider of `options` is a plain value, and every other provider is a feature. The
 * dependent feature's state receives the provider's state, and its API receives the provider's API. The compiler checks both.
 */
export function configureFeature<State extends FeatureState<Saved>, Api, Saved, StateDeps, ApiDeps>(
  feature: Feature<State, Api, Saved, StateDeps, ApiDeps>,
  providers: NoInfer<StateProviders<StateDeps> & ApiProviders<ApiDeps>>
): ConfiguredFeature {
  const { options, ...uses } = providers as Record<string, Feature>
  return { feature, options, uses }
}

/** Key kinds that are local to this node and are not replicated. */
const NODE_KEY_KINDS: readonly number[] = [
  KeyKind.checkpoint,
  KeyKind.log,
  KeyKind.erasure,
  KeyKind.scrub,
  KeyKind.manifest
]

/** Fields of checkpoints and transfer manifests that are reserved for the core. */
const CORE_FIELDS = ['segments', 'keySpace', 'installed', 'format', 'contextId', 'dropped']

/** The features of an event store, in the order in which they are opened. The constructor throws if two share a name or a kind. */
export class FeatureSet implements StateSchema {
  readonly all: readonly Feature[]
  /** The highest feature version that this build supports. */
  readonly featureVersionMax: number
  readonly keyKinds: readonly number[]
  readonly eventKeyKinds: readonly number[]
  /** Indexed by entry kind. See `Feature.interceptedKinds`. */
  readonly isIntercepted: readonly boolean[]

  constructor(private readonly wired: readonly ConfiguredFeature[]) {
    const all = wired.map(({ feature }) => feature)
    const keyKinds = [{ keyKinds: KeyKind }, ...all].flatMap(({ keyKinds = {} }) =>
      Object.values<number>(keyKinds)
    )
    assertDistinct('name', [...CORE_FIELDS, ...all.map(({ name }) => name)])
    assertDistinct('key kind', keyKinds)
    assertDistinct(
      'entry kind',
      all.flatMap(({ entryKinds }) => Object.values(entryKinds))
    )
    for (const used of wired.flatMap(({ uses }) => Object.values(uses)))
      assert(
        all.includes(used),
        `the feature ${used.name} is a dependency of another feature, but is not in the feature list`
      )
    this.all = all
    this.featureVersionMax = Math.max(...all.map(({ featureVersion = 1 }) => featureVersion))
    this.keyKinds = keyKinds.filter(kind => !NODE_KEY_KINDS.includes(kind)).sort((a, b) => a - b)
    this.eventKeyKinds = all.flatMap(({ eventKeyKinds = [] }) => eventKeyKinds)
    const intercepted = all.flatMap(({ interceptedKinds = [] }) => interceptedKinds)
    this.isIntercepted = Array.from({ length: 256 }, (_, kind) => intercepted.includes(kind))
  }

  /** Returns an empty container for the feature states, or the feature APIs, of one context. */
  instances<T>(): FeatureInstances<T> {
    return new FeatureInstances(this.wired)
  }

  savedFeatures(from: FeatureCheckpoints | undefined): FeatureCheckpoints {
    return Object.fromEntries(this.all.map(({ name, initial }) => [name, from?.[name] ?? initial]))
  }

  firstToken(checkpoint: FeatureCheckpoints | undefined): number {
    let token = 0
    for (const { name, initial, firstToken } of this.all)
      token = Math.max(token, firstToken?.(checkpoint?.[name] ?? initial) ?? 0)
    return token
  }

  async removeFiles(location: SegmentDirectory): Promise<void> {
    for (const { removeFiles } of this.all) await removeFiles?.(location)
  }
}

/** Holds one instance (a state or an API) for each feature of a context. Adding an instance injects it into the features that need it. */
export class FeatureInstances<T> {
  // Keyed by name, because a plugin outside the bundle has its own copy of each feature object.
  readonly #byName = new Map<string, T>()
  readonly #deps: Record<string, unknown>[]

  constructor(private readonly wired: readonly ConfiguredFeature[]) {
    this.#deps = wired.map(({ options }) => ({ options }))
  }

  /** Returns a feature's `deps` object. It is filled in as instances are added, so features can depend on each other. */
  depsOf(feature: Feature): unknown {
    return this.#deps[this.wired.findIndex(one => one.feature === feature)]
  }

  add(feature: Feature, instance: T): void {
    this.#byName.set(feature.name, instance)
    for (const [i, { uses }] of this.wired.entries())
      for (const name in uses) if (uses[name] === feature) this.#deps[i]![name] = instance
  }

  get(feature: { readonly name: string }): T {
    return (
      this.#byName.get(feature.name) ??
      assert.fail(`the event store was assembled without the feature ${feature.name}`)
    )
  }
}

function assertDistinct(what: string, values: readonly (string | number)[]): void {
  const repeated = values.find((value, i) => values.indexOf(value) !== i)
  assert(
    repeated === undefined,
    `the ${what} ${repeated} is used twice: it must be unique across the core and all features of the event store`
  )
}
