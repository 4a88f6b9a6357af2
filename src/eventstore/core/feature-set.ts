import assert from 'node:assert'
import type { SegmentDirectory } from '../../storage/index.js'
import type { Feature, FeatureState } from './feature.js'
import { KeyKind } from './state/keys.js'
import type { FeatureCheckpoints, StateSchema } from './state-schema.js'

/** A feature together with its options and dependencies. */
export interface ConfiguredFeature<Provider = Feature> {
  readonly feature: Provider
  readonly options: unknown
  /** The features that `feature` depends on, keyed by their names in its `deps`. */
  readonly uses: Readonly<Record<string, ConfiguredFeature>>
  /** The length of its longest chain of dependencies. */
  readonly depth: number
}

type StateProviders<Deps> = {
  readonly [Name in keyof Deps]: Name extends 'options'
    ? Deps[Name]
    : ConfiguredFeature<{ open(...args: never[]): Deps[Name] | Promise<Deps[Name]> }>
}

type ApiProviders<Deps> = {
  readonly [Name in keyof Deps]: Name extends 'options'
    ? Deps[Name]
    : ConfiguredFeature<{ serve(...args: never[]): Deps[Name] }>
}

/**
 * Binds each dependency of a feature to a provider. The provider of `options` is a plain value. Every other provider is the result of an
 * earlier call, so features cannot depend on each other in a cycle. The dependent feature's state receives the provider's state, and its
 * API receives the provider's API. The compiler checks both.
 */
export function configureFeature<State extends FeatureState<Saved>, Api, Saved, StateDeps, ApiDeps>(
  feature: Feature<State, Api, Saved, StateDeps, ApiDeps>,
  providers: NoInfer<StateProviders<StateDeps> & ApiProviders<ApiDeps>>
): ConfiguredFeature<typeof feature> {
  const { options, ...uses } = providers as Record<string, ConfiguredFeature>
  return { feature, options, uses, depth: Math.max(0, ...Object.values(uses).map(({ depth }) => depth + 1)) }
}

/** Key kinds that are local to this node and are not replicated. */
const NODE_KEY_KINDS: readonly number[] = [
  KeyKind.checkpoint,
  KeyKind.log,
  KeyKind.erasure,
  KeyKind.scrub,
  KeyKind.manifest,
  KeyKind.changeLog,
  KeyKind.changeLogHead
]

/** Fields of checkpoints and transfer manifests that are reserved for the core. */
const CORE_FIELDS = ['segments', 'keySpace', 'installed', 'format', 'contextId', 'dropped']

/** The features of an event store. The constructor throws if two share a name or a kind. */
export class FeatureSet implements StateSchema {
  /** In the order of their values in a checkpoint. */
  readonly all: readonly Feature[]
  /** Each comes after the features that it uses. */
  readonly inOpeningOrder: readonly Feature[]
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
    for (const { feature: used } of wired.flatMap(({ uses }) => Object.values(uses)))
      assert(
        all.includes(used),
        `the feature ${used.name} is a dependency of another feature, but is not in the feature list`
      )
    this.all = all
    this.inOpeningOrder = wired.toSorted((a, b) => a.depth - b.depth).map(({ feature }) => feature)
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

/** Holds one instance (a state or an API) for each feature of a context. */
export class FeatureInstances<T> {
  // Keyed by name, because a plugin outside the bundle has its own copy of each feature object.
  readonly #byName = new Map<string, T>()

  constructor(private readonly wired: readonly ConfiguredFeature[]) {}

  /** Returns a feature's `deps` object. The instances of the features that it uses must have been added. */
  depsOf(feature: Feature): unknown {
    const { options, uses } = this.wired.find(one => one.feature === feature)!
    const deps: Record<string, unknown> = { options }
    for (const [name, used] of Object.entries(uses)) deps[name] = this.get(used.feature)
    return deps
  }

  add(feature: Feature, instance: T): void {
    this.#byName.set(feature.name, instance)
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
