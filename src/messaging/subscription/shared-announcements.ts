import type { Reservation } from '../../kernel/index.js'

/** An announcement from another node, which may wait in the feeds of several handlers. It is charged to one of them at a time. */
export interface SharedAnnouncement {
  readonly message: Buffer
  /** Called when the feed that owns `memory` has queued the message. */
  hold(memory: Reservation): void
  /** Called when that feed has sent or dropped it. */
  release(memory: Reservation): void
}

/**
 * Another node announces each subscription query once per handler, and as fast as the link allows. This keeps one copy of each announcement
 * that is still waiting, so that the backlog does not multiply when several instances of an application start together.
 */
export class SharedAnnouncements {
  readonly #waiting = new Map<string, SharedAnnouncement>()

  /** Returns the waiting announcement that equals `received`, or else a copy of `received`, which may be a slice of a large buffer. */
  share(id: string, received: Buffer): SharedAnnouncement {
    const waiting = this.#waiting.get(id)
    if (waiting?.message.equals(received)) return waiting
    const message = Buffer.from(received)
    const holders: Reservation[] = []
    const announcement: SharedAnnouncement = {
      message,
      hold: memory => {
        if (holders.push(memory) > 1) return
        memory.charge(message.length)
        this.#waiting.set(id, announcement)
      },
      release: memory => {
        const index = holders.indexOf(memory)
        holders.splice(index, 1)
        if (index > 0) return
        memory.release(message.length)
        holders[0]?.charge(message.length)
        if (holders.length === 0 && this.#waiting.get(id) === announcement) this.#waiting.delete(id)
      }
    }
    return announcement
  }
}
