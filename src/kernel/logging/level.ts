export const LEVELS = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF'] as const

export type Level = (typeof LEVELS)[number]

/** Returns the index of a level in `LEVELS`. A record is written if its rank is at least that of its logger. */
export function rankOf(level: Level): number {
  return LEVELS.indexOf(level)
}

export function parseLevel(text: string): Level | undefined {
  return LEVELS.find(level => level === text.toUpperCase())
}
