import { chmodSync, chownSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../support/until.js'
import { Container, type ContainerOptions, createRoot, IMAGE } from './container.js'
import type { ContainerSpec, Labels, Manifest, Probe, Volume } from './manifests.js'

/** Much shorter than the periods of the probes, so that the tests act on the earliest moment at which a pod claims to be ready. */
const PROBE_INTERVAL_MS = 150

/** What a pod gets from its cluster. */
export interface PodEnvironment {
  /** An empty directory for this pod. */
  readonly directory: string
  readonly address: string
  /** The command prefix that enters the pod's network namespace and sets its host name. */
  readonly prefix: readonly string[]
  /** The variables that Kubernetes derives from the services of the namespace. */
  readonly serviceLinks: Labels
  /** Returns the content of a ConfigMap or Secret in the pod's namespace. */
  data(kind: 'ConfigMap' | 'Secret', name: string): Labels
  /** Returns the directory of a PersistentVolumeClaim in the pod's namespace. */
  claim(name: string): string
  onReadinessChange(): void
}

/** Runs and probes the containers of a pod, as the kubelet does. It does not restart a container, so that a crash fails the test. */
export class Pod {
  isReady = false
  /** Whether the liveness probe has ever got an error status. */
  hasFailedLiveness = false
  #isTerminating = false
  #container: Container | undefined
  #init: Container | undefined
  readonly #volumes: ReadonlyMap<string, string>
  readonly #spec: ContainerSpec
  readonly #options: ContainerOptions

  constructor(
    readonly manifest: Manifest<'Pod'>,
    readonly environment: PodEnvironment
  ) {
    createRoot(join(environment.directory, 'root'))
    this.#spec = manifest.spec.containers[0]
    this.#volumes = new Map(manifest.spec.volumes?.map(volume => [volume.name, this.#prepareVolume(volume)]))
    this.#options = this.#optionsOf(this.#spec)
  }

  get name(): string {
    return this.manifest.metadata.name
  }

  get output(): string {
    return (this.#init?.output ?? '') + (this.#container?.output ?? '')
  }

  async start(): Promise<void> {
    const [init] = this.manifest.spec.initContainers ?? []
    this.#init = init && this.#run(init)
    if (this.#init && ((await this.#init.exited) !== 0 || this.#isTerminating)) return
    this.#container = this.#run(this.#spec)
    if (this.#spec.readinessProbe !== undefined) await this.#runProbes()
  }

  setHosts(lines: readonly string[]): void {
    const file = join(this.#options.root, 'etc/hosts')
    writeFileSync(`${file}.new`, ['127.0.0.1 localhost', ...lines, ''].join('\n'))
    renameSync(`${file}.new`, file)
  }

  ready(): Promise<void> {
    return this.until('is ready', () => this.isReady)
  }

  /** Waits for a condition, and rejects early if the container exits. */
  until(what: string, condition: () => boolean): Promise<void> {
    const check = () => {
      if (this.#init?.exitCode || this.#container?.exitCode !== undefined)
        throw new Error(`${this.name} exited`)
      return condition()
    }
    return until(`${this.name} ${what}`, check, 120_000).catch((error: Error) => {
      throw new Error(`${error.message}:\n${this.output.slice(-10_000)}`)
    })
  }

  /** Runs a command with the container's files, user and environment, as `kubectl exec` does. Rejects unless it exits with 0. */
  async exec(...command: string[]): Promise<string> {
    const container = new Container(this.#options, command)
    const timer = setTimeout(() => container.stop(0), 120_000)
    const code = await container.exited.finally(() => clearTimeout(timer))
    if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}:\n${container.output}`)
    return container.output
  }

  /** Sends a GET request to a named port of the container. */
  get(
    scheme: string,
    port: string,
    options: https.RequestOptions
  ): Promise<{ status: number; body: string }> {
    const { containerPort } = this.#spec.ports!.find(({ name }) => name === port)!
    const target = { host: this.environment.address, port: containerPort, agent: false }
    const { get } = scheme.toLowerCase() === 'https' ? https : http
    return new Promise((resolve, reject) => {
      get({ ...target, signal: AbortSignal.timeout(10_000), ...options }, response => {
        const toResult = (chunks: Buffer[]) => ({ status: response.statusCode!, body: chunks.join('') })
        response.toArray().then(toResult).then(resolve, reject)
      }).on('error', reject)
    })
  }

  /** Stops the container, and resolves with its exit code. */
  terminate(graceSeconds = this.manifest.spec.terminationGracePeriodSeconds ?? 30): Promise<number> {
    this.#isTerminating = true
    this.#setReady(false)
    return (this.#container ?? this.#init)!.stop(graceSeconds * 1000)
  }

  #run(spec: ContainerSpec): Container {
    const { command = IMAGE.entrypoint, args = [] } = spec
    const options = this.#optionsOf(spec)
    return new Container(
      options,
      [...command, ...args].map(text => expand(text, options.env))
    )
  }

  #optionsOf(spec: ContainerSpec): ContainerOptions {
    const {
      runAsUser = IMAGE.user,
      runAsGroup = 0,
      fsGroup = runAsGroup
    } = this.manifest.spec.securityContext ?? {}
    return {
      root: join(this.environment.directory, 'root'),
      isRootReadOnly: spec.securityContext?.readOnlyRootFilesystem ?? false,
      prefix: this.environment.prefix,
      user: runAsUser,
      groups: [runAsGroup, fsGroup],
      env: this.#resolveEnv(spec),
      mounts: (spec.volumeMounts ?? []).map(({ name, mountPath, readOnly = false }) => ({
        source: this.#volumes.get(name)!,
        target: mountPath,
        isReadOnly: readOnly
      }))
    }
  }

  async #runProbes(): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe } = this.#spec
    let hasStarted = false
    while (!this.#isTerminating) {
      hasStarted ||= (await this.#probe(startupProbe!)) === 200
      if (hasStarted) {
        const [liveness = 200, readiness] = await Promise.all(
          [livenessProbe!, readinessProbe!].map(probe => this.#probe(probe))
        )
        if (this.#isTerminating) return
        this.hasFailedLiveness ||= liveness !== 200
        if (readiness !== undefined) this.#setReady(readiness === 200)
      }
      await sleep(PROBE_INTERVAL_MS * (this.isReady ? 10 : 1), undefined, { ref: false })
    }
  }

  async #probe({ httpGet: { scheme, port, path } }: Probe): Promise<number | undefined> {
    const headers = { 'user-agent': 'kube-probe/1.34' }
    const response = this.get(scheme, port, { path, headers, rejectUnauthorized: false })
    return (await response.catch(() => undefined))?.status
  }

  #setReady(isReady: boolean): void {
    if (isReady === this.isReady) return
    this.isReady = isReady
    this.environment.onReadinessChange()
  }

  #resolveEnv(container: ContainerSpec): Labels {
    const { metadata, spec } = this.manifest
    const fields: Labels = { 'metadata.name': metadata.name, 'metadata.namespace': metadata.namespace }
    const links = spec.enableServiceLinks === false ? {} : this.environment.serviceLinks
    // Container runtimes set HOME, to the root directory if the image does not know the user.
    const env: Record<string, string> = { ...IMAGE.env, HOME: '/', HOSTNAME: metadata.name, ...links }
    for (const { name, value, valueFrom: { fieldRef, secretKeyRef } = {} } of container.env ?? []) {
      const resolved = secretKeyRef
        ? this.environment.data('Secret', secretKeyRef.name)[secretKeyRef.key]
        : fieldRef
          ? fields[fieldRef.fieldPath]
          : expand(value!, env)
      if (resolved !== undefined) env[name] = resolved
      else if (!secretKeyRef?.optional) throw new Error(`${metadata.name} has no value for ${name}`)
    }
    return env
  }

  /** Returns the volume's directory. As in Kubernetes, it belongs to root and to the `fsGroup`. */
  #prepareVolume({ name, configMap, secret, persistentVolumeClaim }: Volume): string {
    const { environment } = this
    const group = this.manifest.spec.securityContext?.fsGroup ?? 0
    const directory = persistentVolumeClaim
      ? environment.claim(persistentVolumeClaim.claimName)
      : join(environment.directory, name)
    mkdirSync(directory, { recursive: true })
    chownSync(directory, 0, group)
    chmodSync(directory, persistentVolumeClaim ? 0o2775 : 0o2777)
    if (configMap) project(directory, environment.data('ConfigMap', configMap.name), 0o644)
    if (secret) project(directory, environment.data('Secret', secret.secretName), secret.defaultMode ?? 0o644)
    return directory
  }
}

/** Replaces each `$(NAME)` that names a variable. */
function expand(text: string, env: Labels): string {
  return text.replace(/\$\((\w+)\)/g, (reference, name) => env[name] ?? reference)
}

/** Writes files with the kubelet's layout, in which each is a link into a hidden directory. */
function project(directory: string, files: Labels, mode: number): void {
  mkdirSync(join(directory, '..2026_01_01'))
  symlinkSync('..2026_01_01', join(directory, '..data'))
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(directory, '..data', name), content, { mode })
    symlinkSync(join('..data', name), join(directory, name))
  }
}
