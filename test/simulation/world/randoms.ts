import { SeededRandom } from '../../../src/storage/testing.js'

/**
 * Derives an independent random generator for one purpose from the seed, so that adding a draw for one purpose does not affect the others.
 */
export function randomFor(seed: number, purpose: string): SeededRandom {
  let mixed = (seed ^ 0x9e3779b9) >>> 0
  for (let i = 0; i < purpose.length; i++) {
    mixed = Math.imul(mixed ^ purpose.charCodeAt(i), 0x01000193) >>> 0
    mixed ^= mixed >>> 15
  }
  return new SeededRandom(Math.imul(mixed, 0x85ebca6b) >>> 0)
}

export function pick<T>(random: SeededRandom, choices: readonly T[]): T {
  return choices[random.below(choices.length)]!
}

/** Returns a random integer between `from` and `to`, inclusive. */
export function between(random: SeededRandom, from: number, to: number): number {
  return from + random.below(to - from + 1)
}
