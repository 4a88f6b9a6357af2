/** Corrects a single-bit error by trying every bit. Returns a corrected copy of the bytes, or undefined if no flip makes them valid. */
export function correctSingleBit(bytes: Buffer, isValid: (guess: Buffer) => boolean): Buffer | undefined {
  const guess = Buffer.from(bytes)
  for (let bit = 0; bit < 8 * guess.length; bit++) {
    guess[bit >> 3]! ^= 1 << (bit & 7)
    if (isValid(guess)) return guess
    guess[bit >> 3] = bytes[bit >> 3]!
  }
  return undefined
}
