import { pause } from '../support/server-monitor.js'
import { WellBehavedClient } from '../support/well-behaved-client.js'
import { waitAtMost } from './attack.js'

const INTERVAL_MS = 100
/** Generous, because the machine may be busy. Stalls are measured in CPU time instead. */
const TIMEOUT_MS = 30_000

/** The other tenant, which keeps appending events and dispatching commands in its own context. */
export class Bystander {
  /** Number of rounds in which all calls succeeded. */
  rounds = 0
  readonly failures: string[] = []
  #isStopped = false

  private constructor(private readonly client: WellBehavedClient) {}

  static async start(address: string, token: string): Promise<Bystander> {
    const bystander = new Bystander(await WellBehavedClient.connect(address, { token }))
    void bystander.#run()
    return bystander
  }

  async #work(): Promise<void> {
    try {
      if (await waitAtMost(TIMEOUT_MS, Promise.all([this.client.append(), this.client.command()])))
        this.rounds++
      else this.failures.push(`no response within ${TIMEOUT_MS} ms`)
    } catch (error) {
      this.failures.push(String(error))
    }
  }

  stop(): void {
    this.#isStopped = true
    this.client.close()
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      await this.#work()
      await pause(INTERVAL_MS)
    }
  }
}
