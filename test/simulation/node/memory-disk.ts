import type { LogStorage } from '../../../src/storage/index.js'
import type { DurableLog } from '../invariants/durable-log.js'
import { LogDevice, logOf } from './log-device.js'
import type { ProcessDisk } from './process-disk.js'
import type { SimulatedProcess } from './simulated-process.js'
import { StateDevice } from './state-device.js'

/**
 * In-memory logs and states with simulated fsyncs. It injects no errors or corruption, because no production code could detect them here.
 */
export class MemoryDisk implements ProcessDisk {
  readonly hasFailed = false
  readonly log: LogDevice
  readonly states = new StateDevice()

  constructor(identity: number) {
    this.log = new LogDevice(identity)
  }

  set process(process: SimulatedProcess) {
    this.log.process = process
    this.states.process = process
  }

  attachLog(): LogStorage {
    return this.log.attach()
  }

  logOf(group: number): DurableLog {
    return logOf(this.log.durable, group, this.coveredIndex(group))
  }

  coveredIndex(group: number): number {
    return this.states.get(group)?.position.index ?? 0
  }

  crash(): void {
    this.log.crash()
  }

  failNext(): void {}

  fillUp(): void {}

  corrupt(): boolean {
    return false
  }
}
