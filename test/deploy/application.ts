import type { Labels } from './manifests.js'
import type { Pod } from './pod.js'
import type { TestKubernetes } from './test-kubernetes.js'

const MAIN = ['node', '/opt/myelin/dist/test/deploy/application-main.js']

const numbersIn = (output: string) => [...output.matchAll(/^event (\d+)\n/gm)].map(([, n]) => Number(n))

/** An application in a pod of its own, which keeps appending events through a service. */
export class Application {
  readonly #pod: Pod

  /** `env` has the `SERVER`, and optionally a `TOKEN` and the `CA` certificate. */
  constructor(kubernetes: TestKubernetes, env: Labels) {
    const container = {
      command: [...MAIN, 'append'],
      env: Object.entries(env).map(([name, value]) => ({ name, value }))
    }
    this.#pod = kubernetes.createPod('application', {
      kind: 'Pod',
      metadata: { name: 'application', namespace: 'shop' },
      spec: { containers: [container] }
    })
  }

  /** Resolves once a few more appends have been acknowledged. */
  progress(): Promise<void> {
    const count = () => numbersIn(this.#pod.output).length
    const target = count() + 10
    return this.#pod.until('has appended more events', () => count() >= target)
  }

  /** Stops appending, and resolves with the numbers of the acknowledged events. */
  async stop(): Promise<number[]> {
    await this.#pod.terminate()
    return numbersIn(this.#pod.output)
  }

  /** Reads the numbers of the stored events, except those whose append had an unknown outcome. */
  async read(server?: string): Promise<number[]> {
    const failed = [...this.#pod.output.matchAll(/^failed to append (\d+)/gm)].map(([, n]) => Number(n))
    const prefix = server === undefined ? [] : ['env', `SERVER=${server}`]
    return numbersIn(await this.#pod.exec(...prefix, ...MAIN, 'read')).filter(n => !failed.includes(n))
  }
}
