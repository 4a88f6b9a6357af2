import { getHeapStatistics } from 'node:v8'
import type { Settings } from '../../src/kernel/index.js'
import type { MessagingOptions } from '../../src/messaging/index.js'
import { peerOptions } from './peer-options.js'

const PREFIX = 'axoniq.axonserver'
const GIBIBYTE = 1024 ** 3
const IN_PROGRESS_PER_GIBIBYTE = 25_000

/** Reads the options of messaging from the properties. */
export function messagingOptions(settings: Settings): Omit<MessagingOptions, 'queries'> {
  const scanIntervalMs = settings.number(`${PREFIX}.cache-close-rate`)
  return {
    commands: {
      timeoutMs: settings.number(`${PREFIX}.default-command-timeout`),
      scanIntervalMs,
      inProgressMax: inProgressMax(settings.number(`${PREFIX}.command-cache-capacity`)),
      inProgressPerContextMax: contextLimit(settings),
      heldBytesMax: settings.number('myelin.messaging.held-bytes-max'),
      waitingMax: settings.number(`${PREFIX}.command-queue-capacity-per-client`)
    },
    instructions: {
      timeoutMs: Math.min(
        settings.number(`${PREFIX}.instruction-cache-timeout`),
        settings.number(`${PREFIX}.instruction.result.timeout`)
      ),
      scanIntervalMs,
      awaitedMax: settings.number(`${PREFIX}.instruction-cache-capacity`)
    },
    heartbeat: {
      enabled: settings.boolean(`${PREFIX}.heartbeat.enabled`),
      sendIntervalMs: settings.number(`${PREFIX}.client-heartbeat-frequency`),
      sendInitialDelayMs: settings.number(`${PREFIX}.client-heartbeat-initial-delay`),
      checkIntervalMs: settings.number(`${PREFIX}.client-heartbeat-check-rate`),
      checkInitialDelayMs: settings.number(`${PREFIX}.client-heartbeat-check-initial-delay`),
      timeoutMs: settings.number(`${PREFIX}.client-heartbeat-timeout`)
    },
    peers: peerOptions(settings),
    metricsWindowMs: settings.number(`${PREFIX}.metrics-interval`),
    processorInfoTimeoutMs: settings.number(`${PREFIX}.processor-info-timeout`)
  }
}

/** Limit of commands or queries in progress on this node. If 0 is configured, it follows from the heap size of the process. */
export function inProgressMax(configured: number): number {
  if (configured > 0) return configured
  const byMemory = Math.floor((IN_PROGRESS_PER_GIBIBYTE * getHeapStatistics().heap_size_limit) / GIBIBYTE)
  return Math.max(IN_PROGRESS_PER_GIBIBYTE, byMemory)
}

/** Limit of commands or queries in progress in one context. A negative setting means no limit. */
export function contextLimit(settings: Settings): number {
  const limit = settings.number(`${PREFIX}.messages.context-buffer-limit`)
  return limit < 0 ? Number.POSITIVE_INFINITY : limit
}
