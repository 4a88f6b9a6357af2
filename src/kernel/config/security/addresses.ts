/** Whether only this machine can reach a port that binds to this address. */
export function isLoopback(address: string): boolean {
  return /^(localhost\.?|127(\.\d+){3}|\[?[0:]*::?0*1\]?)$/i.test(address)
}

/** Whether a port that binds to this address listens on all interfaces. */
export function isWildcard(address: string): boolean {
  return /^(|\*|0\.0\.0\.0|\[?[0:]+\]?)$/.test(address)
}
