import { type LookupAddress, lookup } from 'node:dns'
import type { LookupFunction } from 'node:net'

/**
 * Resolves a host name, for use as the `lookup` option of a socket. If a name with a trailing dot is not found, retries without the dot,
 * because glibc does not match such names in /etc/hosts.
 */
export const lookupHost: LookupFunction = (host, options, done) => {
  lookup(host, options, (error, address, family) => {
    if (error !== null && /.\.$/.test(host)) lookup(host.slice(0, -1), options, done)
    else done(error, address, family)
  })
}

/** Resolves a host to all of its addresses with `lookupHost`. Rejects if there are none. */
export function lookupAddresses(host: string): Promise<readonly LookupAddress[]> {
  return new Promise((resolve, reject) => {
    lookupHost(host, { all: true }, (error, found) =>
      error ? reject(error) : resolve(found as LookupAddress[])
    )
  })
}
