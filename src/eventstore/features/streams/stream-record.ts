/** What an application states about a stream. Only the name can change later. */
export interface StreamDefinition {
  readonly name: string
  readonly policy: string
  readonly parameters: readonly string[]
  /** In the language of event search; empty: all events. */
  readonly filter: string
}

/** One division of a stream into segments. Each reset and each resize begins a new one. */
export interface Generation {
  /** Unique in the context, so that progress never counts for another generation or for a later stream with the same id. */
  readonly generation: number
  /** For each segment, the token up to which its events are handled. */
  readonly positions: readonly number[]
}

export interface EarlierGeneration extends Generation {
  /** What happens to the events that it has handled: after a resize they are skipped, after a reset they are replays. */
  readonly handled: 'skip' | 'replay'
}

/** The replicated state of a persistent stream. */
export interface StreamRecord extends Generation {
  readonly id: string
  readonly definition: StreamDefinition
  /** Kept until all segments have passed their positions. */
  readonly earlier: readonly EarlierGeneration[]
  /** What clients have reported, by segment. */
  readonly errors: Readonly<Record<number, string>>
}

export interface Progress {
  readonly generation: number
  readonly segment: number
  readonly position: number
  /** Empty: the former error is over. Absent: it stays. */
  readonly error?: string | undefined
}

const EARLIER_MAX = 8

/** The new segments begin at the lowest position, so that no event is lost. */
export function resized(record: StreamRecord, segments: number, generation: number): StreamRecord {
  const positions = Array<number>(segments).fill(Math.min(...record.positions))
  return { ...record, generation, positions, errors: {}, earlier: allGenerations(record) }
}

export function reset(
  record: StreamRecord,
  { position, generation, lastToken }: { position: number; generation: number; lastToken: number }
): StreamRecord {
  const earlier = allGenerations(record).map(old => ({
    generation: old.generation,
    // A position may lie beyond the last event, but future events are no replays.
    positions: old.positions.map(reached => Math.min(reached, lastToken)),
    handled: 'replay' as const
  }))
  return { ...record, generation, positions: record.positions.map(() => position), errors: {}, earlier }
}

/** Positions only rise. `earlier` and `errors` stay the same objects unless they change. */
export function withProgress(record: StreamRecord, progress: readonly Progress[]): StreamRecord {
  const current = progress.filter(({ generation }) => generation === record.generation)
  const positions = raised(record, current)
  let { earlier, errors } = record
  if (current.length < progress.length)
    earlier = earlier.map(old => ({ ...old, positions: raised(old, progress) }))
  const isAhead = (old: Generation) => highest(old) > Math.min(...positions)
  if (current.length > 0 && !earlier.every(isAhead)) earlier = earlier.filter(isAhead)
  for (const { segment, error } of current)
    if (error !== undefined && error !== (errors[segment] ?? '')) errors = { ...errors, [segment]: error }
  return { ...record, positions, earlier, errors }
}

/** What earlier generations say about the event with this token and this hash of its sequence key; undefined: it is new. */
export function treatmentOf(
  earlier: readonly EarlierGeneration[],
  token: number,
  hash: number
): EarlierGeneration['handled'] | undefined {
  let treatment: 'replay' | undefined
  for (const { positions, handled } of earlier) {
    // Without a hash, the event belongs to every segment.
    if (token > (hash < 0 ? Math.min(...positions) : positions[hash % positions.length]!)) continue
    if (handled === 'skip') return handled
    treatment = handled
  }
  return treatment
}

/** Beyond the limit, the generation that came least far is forgotten. Its events may then be delivered once more. */
function allGenerations({ earlier, generation, positions }: StreamRecord): EarlierGeneration[] {
  const kept = [...earlier].sort((a, b) => highest(b) - highest(a)).slice(0, EARLIER_MAX - 1)
  return [...kept, { generation, positions, handled: 'skip' }]
}

function raised(of: Generation, progress: readonly Progress[]): number[] {
  const positions = [...of.positions]
  for (const { generation, segment, position } of progress)
    if (generation === of.generation && position > positions[segment]!) positions[segment] = position
  return positions
}

function highest({ positions }: Generation): number {
  return Math.max(...positions)
}
