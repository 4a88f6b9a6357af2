import { readFileSync } from 'node:fs'
import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { lookupAddresses, stripIpv6Brackets } from '../../../kernel/index.js'

/** The system token file. A server writes it if access control is enabled, and commands that run in the server's directory use it. */
export const TOKEN_FILE = 'security/.token'

/**
 * Returns the token from `-t`, or else the first line of the system token file. The system token grants full access to its own node and is
 * valid only there, so it is never sent to another machine.
 */
export async function resolveAccessToken(
  explicit: string | undefined,
  server: URL
): Promise<string | undefined> {
  if (explicit !== undefined) return explicit
  const token = firstLine(TOKEN_FILE)
  return token !== undefined && (await isThisMachine(server.hostname)) ? token : undefined
}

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

function firstLine(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8').split('\n')[0]!.trim() || undefined
  } catch {
    return undefined
  }
}
