/** Returns whether a bind address is reachable only from this machine. */
export function isLoopback(address: string): boolean {
  return /^(localhost\.?|127(\.\d+){3}|\[?[0:]*::?0*1\]?)$/i.test(address)
}

/** Returns whether a bind address means all interfaces. */
export function isWildcard(address: string): boolean {
  return /^(|\*|0\.0\.0\.0|\[?[0:]+\]?)$/.test(address)
}
