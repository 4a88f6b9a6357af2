import { token } from './di/token.js'

export type KernelPhase = 'starting' | 'ready' | 'stopping'

export const BUILT_IN_ORIGIN = 'built-in'

export interface PluginInfo {
  readonly name: string
  readonly version: string
  /** Where the plugin was loaded from: `built-in`, a directory or a file. */
  readonly origin: string
  /** Whether it is one of the built-in plugins that are loaded by default. */
  readonly isDefault: boolean
  /** Whether it does anything without being activated in a context. */
  readonly isNodeWide: boolean
  readonly isPerContext: boolean
  /** The kinds of finding that it declares. */
  readonly findingKinds: readonly string[]
}

/** Information about the running server. */
export interface KernelInfo {
  readonly product: string
  readonly version: string
  /** The Axon Server release whose protocol this server implements. Clients use it for feature detection. */
  readonly protocolVersion: string
  /** When this process started, in milliseconds since the Unix epoch. */
  readonly startedAtMs: number
  readonly phase: KernelPhase
  /** The running plugins, in startup order. */
  readonly plugins: readonly PluginInfo[]
  /** One sentence for each configured protection that has no effect. Only administrators may see them. */
  readonly securityWarnings: readonly string[]
}

export const KernelInfo = token<KernelInfo>('kernel/KernelInfo@1')

/** The URL of this node's dashboard, which is logged at the end of startup. */
export interface DashboardAddress {
  /** Set by the HTTP plugin once it is listening. Undefined on a node without a dashboard. */
  url?: string
}

export const DashboardAddress = token<DashboardAddress>('kernel/DashboardAddress@1')
