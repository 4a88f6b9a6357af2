import { type Rpc, rpcs } from '../../wire/generated/rpcs.js'
import { HistoryReport } from '../../wire/generated/stream-control.js'
import type { Session } from '../calls/session.js'
import { MyelinError } from '../errors.js'

/** The encoded tag of field 1001, with which a `HistoryReport` starts. */
const REPORT_TAG = [0xca, 0x3e]

/**
 * Returns a variant of a read rpc that stores the server's history reports in `request.history`, and decodes them as null. The server
 * refuses to resume with that request if the context has been replaced. Axon Server neither reports nor checks.
 */
export function trackingHistory<Request, Response>(
  rpc: Rpc<Request, Response>,
  request: { history: string }
): Rpc<Request, Response | null> {
  // Only this rpc has bare events as responses. An event is stored byte for byte, so it could pose as a report.
  const reportsOnce = rpc.path === rpcs.EventStore.ListAggregateEvents.path
  let mayReport = true
  const decode = (message: Uint8Array) => {
    const isReport = mayReport && message[0] === REPORT_TAG[0] && message[1] === REPORT_TAG[1]
    mayReport = !reportsOnce
    if (!isReport) return rpc.response.decode(message)
    request.history = HistoryReport.decode(message).history
    return null
  }
  return { ...rpc, response: { ...rpc.response, decode } }
}

/** Returns the head at which a history was reported, which is the number that it starts with, or 0 for an empty history. */
export function headOf(history: string): number {
  return Number.parseInt(history, 10) || 0
}

/**
 * Returns the context's history (ADR 66), or throws AXONIQ-2020 if it does not continue `includes`. Success also proves that no node of the
 * context ignores histories or position reports.
 */
export async function readHistory(session: Session, includes: string, signal?: AbortSignal): Promise<string> {
  const call = await session.open({ ...rpcs.EventStore.GetLastToken, response: HistoryReport }, signal)
  // Nothing can have been built from an empty context.
  call.write({ history: headOf(includes) === 0 ? '' : includes })
  const { history } = await call.response()
  if (history !== '') return history
  throw new MyelinError(
    'AXONIQ-2311',
    'Histories and position reports cannot be used, because the server does not support them. Connect to Myelin'
  )
}
