/**
 * Returns how much of a context's `limit` one application or user may hold: three quarters of what the `others` leave free, rounded up. So
 * a lone caller can use most of it, and whoever comes later still finds room. Replicas apply entries with it, so changing the fraction takes
 * a feature version.
 */
export function shareOf(limit: number, others: number): number {
  return Math.ceil(0.75 * (limit - others))
}
