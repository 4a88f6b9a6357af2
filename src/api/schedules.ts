/** An event in the response of `GET /internal/scheduled-events`. The dashboard imports this file, so it must not depend on Node.js. */
export interface ScheduledEventJson {
  /** `key:KEY` if the event has a key. */
  readonly token: string
  readonly dueMs: number
  readonly type: string
  /** Each as `key=value`. */
  readonly tags: readonly string[]
  /** The start of the payload, as UTF-8. */
  readonly preview: string
  /** Why the event can never be published, or an empty string. */
  readonly failure: string
}

export interface SchedulesJson {
  readonly mode: 'armed' | 'disarmed' | 'handed over'
  /** The number of pending events in the whole context. */
  readonly pending: number
  readonly events: readonly ScheduledEventJson[]
  /** The cursor for the next page, or an empty string on the last one. */
  readonly next: string
}
