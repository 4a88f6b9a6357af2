import { readFileSync } from 'node:fs'
import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { bareHost, lookupAddresses } from '../../../kernel/index.js'

/** A server with access control writes this file, for commands that run in its directory. */
const TOKEN_FILE = 'security/.token'

/**
 * The token given with `-t`, else the first line of the server's file, if it exists. The token in the file has all rights on its own node,
 * and only there, so it is never sent to another machine.
 */
export async function accessToken(given: string | undefined, server: URL): Promise<string | undefined> {
  if (given !== undefined) return given
  const token = firstLine(TOKEN_FILE)
  return token !== undefined && (await isThisMachine(server.hostname)) ? token : undefined
}

/** Whether all addresses of the host belong to this machine. */
export async function isThisMachine(host: string): Promise<boolean> {
  const own = new BlockList()
  own.addSubnet('127.0.0.0', 8)
  own.addAddress('::1', 'ipv6')
  for (const { address } of Object.values(networkInterfaces()).flatMap(found => found ?? []))
    own.addAddress(address, familyOf(address))
  const found = await lookupAddresses(bareHost(host)).catch(() => [])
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
