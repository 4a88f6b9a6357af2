import type { ServerHttp2Session } from 'node:http2'

/** With HTTP/2's default of 64 KiB, a round trip of 2 ms would limit a stream to 32 MB/s. */
const STREAM_WINDOW_BYTES = 512 * 1024
const CONNECTION_WINDOW_BYTES = 4 * 1024 * 1024

const widened = new WeakSet<ServerHttp2Session>()

/** Enlarges the flow-control windows of a connection, at its first call. */
export function widenWindows(session: ServerHttp2Session | undefined): void {
  if (session === undefined || widened.has(session) || session.destroyed) return
  widened.add(session)
  session.settings({ initialWindowSize: STREAM_WINDOW_BYTES })
  session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
}
