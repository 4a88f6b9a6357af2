import type { RemedyAction } from '../rpc/remedy-action.js'

/** The overall health: `works` if there are no findings, `degraded` if service is at risk, and `broken` if something is failing. */
export type Severity = 'works' | 'degraded' | 'broken'

/** A health problem, with an explanation and a remedy for operators. */
export interface Finding {
  /** A `FindingKind`, or a kind that only the newer release on another node knows. */
  readonly kind: string
  readonly severity: Exclude<Severity, 'works'>
  /** The health component that reports the problem. Absent if the cluster derived it from the state of its nodes and replicas. */
  readonly component?: string
  /** The affected contexts, if any. */
  readonly contexts: readonly string[]
  /** The nodes that cause the problem. */
  readonly nodes: readonly string[]
  /** The persistent stream (by id), the event processor or the application that the finding is about. The kind says which. */
  readonly subject?: string
  /** When this node first saw the problem, in milliseconds since the epoch. */
  readonly since: number
  /** A one-line summary of what is wrong. */
  readonly title: string
  /** The cause, and the impact on applications. */
  readonly meaning: string
  /** What an application or a plugin has reported. It may contain data, so only a caller who may read that gets it. */
  readonly quote?: string
  /** What the operator should do. */
  readonly remedy: string
  /** The commands in `remedy`, and those of its other steps that a program could take, in the order of the text. */
  readonly actions: readonly RemedyAction[]
}

/** The health of the cluster, as seen from one node. */
export interface HealthReport {
  /** The highest severity among the findings. */
  readonly severity: Severity
  /** The findings, with the `broken` ones first. */
  readonly findings: readonly Finding[]
}
