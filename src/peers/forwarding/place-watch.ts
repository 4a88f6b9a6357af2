import type { CallPlace, ContextPlaces } from '../../wire/grpc/index.js'

interface Watched {
  readonly place: CallPlace
  readonly node: string
  readonly lost: () => void
}

/** Maximum duration of one wait, so that the loop exits soon after the last stream has ended. */
const LOOK_MS = 10_000

/** Notifies streams when their route moves to another node. All streams of a context share one wait loop. */
export class PlaceWatch {
  readonly #watched = new Map<string, Set<Watched>>()

  constructor(private readonly places: ContextPlaces) {}

  /** Runs `onMoved` once when `node` no longer serves the route. Returns a function that cancels the watch. */
  watch(context: string, { place, node, lost }: Watched): () => void {
    const entry = { place, node, lost }
    const known = this.#watched.get(context)
    if (known !== undefined) known.add(entry)
    else {
      const entries = new Set([entry])
      this.#watched.set(context, entries)
      void this.#follow(context, entries)
    }
    return () => this.#watched.get(context)?.delete(entry)
  }

  async #follow(context: string, entries: Set<Watched>): Promise<void> {
    while (entries.size > 0) {
      await this.places.changed(context, LOOK_MS)
      for (const entry of entries) {
        if (entry.node === this.places.nodeFor(context, entry.place)) continue
        entries.delete(entry)
        entry.lost()
      }
    }
    this.#watched.delete(context)
  }
}
