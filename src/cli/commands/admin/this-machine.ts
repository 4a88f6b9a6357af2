import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { lookupAddresses, stripIpv6Brackets } from '../../../kernel/index.js'

/** Returns whether every address of the host belongs to this machine. */
export async function isThisMachine(host: string): Promise<boolean> {
  const own = new BlockList()
  own.addSubnet('127.0.0.0', 8)
  own.addAddress('::1', 'ipv6')
  for (const { address } of Object.values(networkInterfaces()).flatMap(found => found ?? []))
    own.addAddress(address, familyOf(address))
  const found = await lookupAddresses(stripIpv6Brackets(host)).catch(() => [])
  return found.length > 0 && found.every(({ address }) => own.check(address, familyOf(address)))
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4'
}
