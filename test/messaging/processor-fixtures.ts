import type { EventProcessorInfo } from '../../src/wire/generated/control.js'
import { FakeStream } from './fixtures.js'
import type { TestMessaging } from './platform-fixtures.js'

export function processorSegment(
  segmentId: number,
  onePartOf: number,
  changes: { errorState?: string } = {}
) {
  return {
    segmentId,
    caughtUp: true,
    replaying: false,
    onePartOf,
    tokenPosition: 7,
    errorState: '',
    ...changes
  }
}

export function processorInfo(changes: Partial<EventProcessorInfo> = {}): EventProcessorInfo {
  return {
    processorName: 'p',
    mode: 'Pooled Streaming',
    activeThreads: 1,
    running: true,
    error: false,
    segmentStatus: [],
    availableThreads: 10,
    tokenStoreIdentifier: 'store',
    isStreamingProcessor: true,
    loadBalancingStrategyName: 'threadNumber',
    ...changes
  }
}

export const processorIdentity = { context: 'default', name: 'p', tokenStoreIdentifier: 'store' }

/** Connects a client that records each instruction and reports success. */
export function connectProcessor(
  messaging: TestMessaging,
  clientId: string,
  report: Partial<EventProcessorInfo> = {},
  context = 'default'
) {
  const out = new FakeStream()
  const session = messaging.platform.openStream(context, out)
  session.register({ clientId, componentName: `component of ${clientId}`, tags: new Map(), version: '4.6' })
  session.processorInfo(processorInfo(report))
  const instructions: string[] = []
  let outcome: 'success' | 'failure' | 'nothing' = 'success'
  out.onWrite = () => {
    const { request, instructionId } = out.instructions().at(-1)!
    const value = request?.value as { segmentIdentifier?: number }
    instructions.push(
      `${request?.$case}${value.segmentIdentifier === undefined ? '' : ` ${value.segmentIdentifier}`}`
    )
    if (outcome === 'nothing') return
    const success = outcome === 'success'
    const error = success
      ? undefined
      : { errorCode: 'AXONIQ-1004', message: 'no', location: clientId, details: [] }
    queueMicrotask(() => session.result({ instructionId, success, error }))
  }
  return {
    session,
    instructions,
    id: () => out.instructions().at(-1)?.instructionId,
    respondWith: (kind: typeof outcome) => {
      outcome = kind
    }
  }
}
