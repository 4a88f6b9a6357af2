import { type LookupAddress, lookup } from 'node:dns'
import type { LookupFunction } from 'node:net'

/** For the option `lookup` of sockets. A name with a trailing dot is also tried without it, because glibc does not find it in /etc/hosts. */
export const lookupHost: LookupFunction = (host, options, done) => {
  lookup(host, options, (error, address, family) => {
    if (error !== null && /.\.$/.test(host)) lookup(host.slice(0, -1), options, done)
    else done(error, address, family)
  })
}

/** All addresses that `lookupHost` finds. Rejects if there is none. */
export function addressesOf(host: string): Promise<readonly LookupAddress[]> {
  return new Promise((resolve, reject) => {
    lookupHost(host, { all: true }, (error, found) =>
      error ? reject(error) : resolve(found as LookupAddress[])
    )
  })
}
