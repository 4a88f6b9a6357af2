import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { Namespaces } from '../cluster/processes/namespaces.js'
import { type Kind, type Labels, type Manifest, ofKind, selects } from './manifests.js'
import { Pod } from './pod.js'

/** More than any test has pods, so that a pod gets a new address when it is recreated, and later one that another pod had. */
const ADDRESSES = 7

/**
 * Does for rendered manifests what Kubernetes would: it creates and updates the pods of StatefulSets, retains their volumes, and publishes
 * the DNS names of services. Each pod has a network namespace. Pods and StatefulSets are identified by name, across all namespaces.
 */
export class TestKubernetes {
  readonly #directory = mkdtempSync(join(tmpdir(), 'myelin-kubernetes-'))
  readonly #network = Namespaces.create(ADDRESSES)
  readonly #freeMachines = [...this.#network.names.keys()]
  readonly #resources = new Map<string, Manifest>()
  readonly #running = new Map<string, { pod: Pod; machine: number }>()
  /** The address at which pods reach a server outside the cluster. */
  readonly hostAddress = this.#network.hostAddress
  /** Every pod that was ever created. */
  readonly history: Pod[] = []

  constructor(t: Test) {
    t.teardown(async () => {
      await Promise.all(this.pods.map(pod => pod.terminate(0)))
      if (!t.passing()) for (const pod of this.history) t.comment(`${pod.name}:\n${pod.output.slice(-6000)}`)
      this.#network.remove()
      rmSync(this.#directory, { recursive: true })
    })
  }

  get pods(): Pod[] {
    return [...this.#running.values()].map(({ pod }) => pod)
  }

  pod(name: string): Pod {
    return this.#running.get(name)!.pod
  }

  /** Creates or replaces resources. It starts no pods; `rollOut` does. */
  apply(manifests: readonly Manifest[]): void {
    for (const manifest of manifests) {
      const { namespace, name } = manifest.metadata
      this.#resources.set(`${manifest.kind}/${namespace}/${name}`, manifest)
    }
  }

  list<K extends Kind>(kind: K): Manifest<K>[] {
    return ofKind(this.#resources.values(), kind)
  }

  /** Returns the content of a ConfigMap or Secret. */
  data(kind: 'ConfigMap' | 'Secret', namespace: string, name: string): Labels {
    const found = this.#resources.get(`${kind}/${namespace}/${name}`) as Manifest<typeof kind> | undefined
    if (found === undefined) throw new Error(`${kind} ${namespace}/${name} does not exist`)
    return found.kind === 'Secret' ? found.stringData : found.data
  }

  /**
   * Creates the missing pods of a StatefulSet as its `podManagementPolicy` says, and then replaces the outdated ones, from the highest
   * ordinal down. It goes on as soon as a pod is ready, without `minReadySeconds`. Resolves with the exit codes of the replaced pods.
   */
  async rollOut(name: string): Promise<number[]> {
    const { spec } = this.#statefulSet(name)
    const names = Array.from({ length: spec.replicas }, (_, ordinal) => `${name}-${ordinal}`)
    for (const name of names) {
      const pod = this.#running.has(name) ? this.pod(name) : this.createPod(name)
      if (spec.podManagementPolicy === 'OrderedReady') await pod.ready()
    }
    await Promise.all(names.map(name => this.pod(name).ready()))
    const exitCodes = []
    for (const name of names.reverse()) {
      if (isDeepStrictEqual(this.pod(name).manifest, this.#podManifest(name))) continue
      exitCodes.push(await this.deletePod(name))
      await this.createPod(name).ready()
    }
    return exitCodes
  }

  /** Starts a pod, by default from the template of the StatefulSet that its name belongs to. */
  createPod(name: string, manifest = this.#podManifest(name)): Pod {
    const { namespace } = manifest.metadata
    const machine = this.#freeMachines.shift()!
    const services = this.list('Service').filter(({ metadata }) => metadata.namespace === namespace)
    const pod = new Pod(manifest, {
      directory: mkdtempSync(join(this.#directory, `${name}-`)),
      address: this.#network.address(machine),
      prefix: this.#network.prefix(machine, name),
      serviceLinks: Object.fromEntries(
        services.map(({ metadata }) => [`${metadata.name.toUpperCase()}_PORT`, 'tcp://10.96.0.10:8024'])
      ),
      data: (kind, name) => this.data(kind, namespace, name),
      claim: name => this.#claim(name),
      onReadinessChange: () => this.#publishNames()
    })
    this.#network.setLink(machine, 'up')
    this.#running.set(name, { pod, machine })
    this.history.push(pod)
    this.#publishNames()
    void pod.start()
    return pod
  }

  /** Stops a pod, and removes its name and address. Resolves with its exit code. */
  async deletePod(name: string, graceSeconds?: number): Promise<number> {
    const { pod, machine } = this.#running.get(name)!
    const exitCode = await pod.terminate(graceSeconds)
    this.#running.delete(name)
    this.#network.setLink(machine, 'down')
    this.#freeMachines.push(machine)
    this.#publishNames()
    return exitCode
  }

  deleteClaim(name: string): void {
    rmSync(join(this.#directory, 'claims', name), { recursive: true })
  }

  #claim(name: string): string {
    const directory = join(this.#directory, 'claims', name)
    mkdirSync(directory, { recursive: true })
    // A new ext4 volume is not empty.
    mkdirSync(join(directory, 'lost+found'), { recursive: true, mode: 0o700 })
    return directory
  }

  #statefulSet(name: string): Manifest<'StatefulSet'> {
    return this.list('StatefulSet').find(({ metadata }) => metadata.name === name)!
  }

  #podManifest(name: string): Manifest<'Pod'> {
    const { metadata, spec } = this.#statefulSet(name.replace(/-\d+$/, ''))
    const { template, serviceName, volumeClaimTemplates = [] } = spec
    const claims = volumeClaimTemplates.map(({ metadata }) => ({
      name: metadata.name,
      persistentVolumeClaim: { claimName: `${metadata.name}-${name}` }
    }))
    return {
      kind: 'Pod',
      metadata: { ...template.metadata, name, namespace: metadata.namespace },
      spec: {
        ...template.spec,
        subdomain: serviceName,
        volumes: [...claims, ...(template.spec.volumes ?? [])]
      }
    }
  }

  /** A headless service has a name for each of its endpoints. The name of any other service resolves to an endpoint, not to a proxy. */
  #publishNames(): void {
    const lines = this.list('Service').flatMap(({ metadata: { name, namespace }, spec }) => {
      const host = `${name}.${namespace}.svc.cluster.local`
      const endpoints = this.pods
        .filter(
          ({ manifest }) => manifest.metadata.namespace === namespace && selects(spec.selector, manifest)
        )
        .filter(pod => pod.isReady || spec.publishNotReadyAddresses)
      if (spec.clusterIP !== 'None') return endpoints.map(pod => `${pod.environment.address} ${host}`)
      return endpoints
        .filter(pod => pod.manifest.spec.subdomain === name)
        .map(pod => `${pod.environment.address} ${pod.name}.${host}`)
    })
    for (const pod of this.pods) pod.setHosts([...lines, `${pod.environment.address} ${pod.name}`])
  }
}
