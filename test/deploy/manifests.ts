import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { repository } from '../support/repository.js'

export const CHART = join(repository, 'deploy/helm')

export type Labels = Readonly<Record<string, string>>

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: string }
}

export interface ContainerSpec {
  readonly image?: string
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly env?: readonly {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: {
      readonly fieldRef?: { readonly fieldPath: string }
      readonly secretKeyRef?: { readonly name: string; readonly key: string; readonly optional?: boolean }
    }
  }[]
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[]
  readonly volumeMounts?: readonly {
    readonly name: string
    readonly mountPath: string
    readonly readOnly?: boolean
  }[]
  readonly securityContext?: { readonly readOnlyRootFilesystem?: boolean }
  readonly startupProbe?: Probe
  readonly livenessProbe?: Probe
  readonly readinessProbe?: Probe
}

export interface Volume {
  readonly name: string
  readonly configMap?: { readonly name: string }
  readonly secret?: { readonly secretName: string; readonly defaultMode?: number }
  readonly persistentVolumeClaim?: { readonly claimName: string }
}

export interface PodSpec {
  readonly containers: readonly [ContainerSpec]
  readonly initContainers?: readonly [ContainerSpec]
  readonly volumes?: readonly Volume[]
  readonly subdomain?: string
  readonly enableServiceLinks?: boolean
  readonly terminationGracePeriodSeconds?: number
  readonly securityContext?: Partial<Record<'runAsUser' | 'runAsGroup' | 'fsGroup', number>>
}

export interface Metadata {
  readonly name: string
  readonly namespace: string
  readonly labels?: Labels
}

/** The members of each kind of resource that the tests read. */
interface Kinds {
  Pod: { spec: PodSpec }
  ConfigMap: { data: Labels }
  Secret: { stringData: Labels }
  Service: { spec: { clusterIP?: string; publishNotReadyAddresses?: boolean; selector: Labels } }
  StatefulSet: {
    spec: {
      replicas: number
      serviceName: string
      podManagementPolicy: string
      selector: { matchLabels: Labels }
      template: { metadata: { labels: Labels }; spec: PodSpec }
      volumeClaimTemplates?: { metadata: { name: string } }[]
    }
  }
  ServiceAccount: object
  NetworkPolicy: { spec: { podSelector: { matchLabels: Labels }; ingress: object[] } }
  PodDisruptionBudget: { spec: { maxUnavailable: number; selector: { matchLabels: Labels } } }
  Certificate: { spec: { secretName: string; dnsNames: string[] } }
  PrometheusRule: { spec: { groups: { rules: { annotations: { runbook: string } }[] }[] } }
  ServiceMonitor: {
    spec: {
      selector: { matchLabels: Labels }
      endpoints: [
        {
          port: string
          path: string
          scheme?: string
          relabelings: { targetLabel: string; replacement?: string }[]
          authorization?: { credentials: { name: string; key: string } }
          tlsConfig?: { serverName: string; ca: { secret: { name: string; key: string } } }
        }
      ]
    }
  }
}

export type Kind = keyof Kinds
export type Manifest<K extends Kind = Kind> = { [P in K]: { kind: P; metadata: Metadata } & Kinds[P] }[K]

/** Runs Helm with `values` as its values file, and returns its output. Throws with Helm's message if it fails. */
export function helm(args: readonly string[], values: object): string {
  const { status, stdout, stderr } = spawnSync('helm', [...args, '--values', '-'], {
    input: JSON.stringify(values),
    encoding: 'utf8'
  })
  if (status !== 0) throw new Error(stdout + stderr)
  return stdout
}

/** Renders the chart as a release. */
export function render(
  values: object,
  release = 'myelin',
  namespace = 'events',
  ...flags: string[]
): Manifest[] {
  const documents = parseAllDocuments(
    helm(['template', release, CHART, '--namespace', namespace, ...flags], values)
  )
  for (const { errors } of documents) if (errors.length > 0) throw errors[0]
  return documents.map(document => document.toJS() as Manifest).filter(Boolean)
}

export function ofKind<K extends Kind>(manifests: Iterable<Manifest>, kind: K): Manifest<K>[] {
  return [...manifests].filter(manifest => manifest.kind === kind) as unknown as Manifest<K>[]
}

export function selects(selector: Labels, { metadata }: { metadata: { labels?: Labels } }): boolean {
  return Object.entries(selector).every(([name, value]) => metadata.labels?.[name] === value)
}
