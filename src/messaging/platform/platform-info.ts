import { PlatformInfo } from '../../wire/generated/control.js'
import { encodeMessage } from '../../wire/index.js'

export interface AdvertisedNode {
  readonly name: string
  readonly hostName: string
  readonly grpcPort: number
  readonly httpPort: number
}

/** Encodes the response to `GetPlatformServer`. `sameConnection` means that `node` is the one that the client has called. */
export function encodePlatformInfo(node: AdvertisedNode, sameConnection: boolean): Buffer {
  const { name, hostName, grpcPort, httpPort } = node
  return encodeMessage(PlatformInfo, {
    primary: { nodeName: name, hostName, grpcPort, httpPort, version: 0 },
    sameConnection
  })
}
