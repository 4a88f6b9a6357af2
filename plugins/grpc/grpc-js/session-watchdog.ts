import type { Http2Server, ServerHttp2Session } from 'node:http2'

interface SessionState {
  /** Whether the client's initial SETTINGS frame has arrived. */
  hasPreface: boolean
  checks: number
  bytesRead: number
  /** The socket's `bytesWritten` just before an idle session was probed with a PING. Undefined if no probe is pending. */
  bytesWritten: number | undefined
}

/**
 * Closes connections that never send the HTTP/2 preface. Also closes connections that are stuck after a protocol error: Node.js stops
 * reading and writing on them, and does not notice a disconnect. A client that is merely idle stays connected.
 */
export class SessionWatchdog {
  dropped = 0
  readonly #watched = new Map<ServerHttp2Session, SessionState>()
  readonly #timer: NodeJS.Timeout

  /** A dead connection is closed after two to three times `intervalMs`. */
  constructor(server: Http2Server, intervalMs: number) {
    server.on('session', session => this.#add(session))
    this.#timer = setInterval(() => this.#check(), intervalMs).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #add(session: ServerHttp2Session): void {
    const watched: SessionState = { hasPreface: false, checks: 0, bytesRead: 0, bytesWritten: undefined }
    this.#watched.set(session, watched)
    session.once('remoteSettings', () => {
      watched.hasPreface = true
    })
    session.once('close', () => this.#watched.delete(session))
  }

  #check(): void {
    for (const [session, watched] of this.#watched) {
      if (session.destroyed || this.#isAlive(session, watched)) continue
      this.dropped++
      session.destroy()
    }
  }

  #isAlive(session: ServerHttp2Session, watched: SessionState): boolean {
    watched.checks++
    if (!watched.hasPreface) return watched.checks < 2
    const { bytesRead, bytesWritten } = session.socket
    if (bytesRead !== watched.bytesRead) {
      watched.bytesRead = bytesRead
      watched.bytesWritten = undefined
      return true
    }
    if (watched.bytesWritten !== undefined) return bytesWritten !== watched.bytesWritten
    // No acknowledgment is needed: the session is working if the PING gets written.
    watched.bytesWritten = bytesWritten
    session.ping(() => {})
    return true
  }
}
