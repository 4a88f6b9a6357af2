import type { ServerHttp2Session } from 'node:http2'

/** With the HTTP/2 default of 64 KiB, a 2 ms round trip would cap a stream at 32 MB/s. */
const STREAM_WINDOW_BYTES = 512 * 1024
const CONNECTION_WINDOW_BYTES = 4 * 1024 * 1024

const enlarged = new WeakSet<ServerHttp2Session>()

/** Enlarges the flow-control windows of a connection on its first call. */
export function enlargeWindows(session: ServerHttp2Session | undefined): void {
  if (session === undefined || enlarged.has(session) || session.destroyed) return
  enlarged.add(session)
  session.settings({ initialWindowSize: STREAM_WINDOW_BYTES })
  session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
}
