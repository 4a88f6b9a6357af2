import { GetLicenseResponse } from '../../src/wire/generated/license.js'
import { type GrpcService, unaryMethod } from '../../src/wire/grpc/index.js'
import { encodeMessage } from '../../src/wire/index.js'

/** Implements `LicenseService`, reporting that all features are available. The returned text is not a signed licence. */
export function licenseService(): GrpcService {
  const licenseContent = '# This server needs no license, and nothing expires.\nedition=Enterprise\n'
  return {
    methods: [
      unaryMethod(
        '/io.axoniq.axonserver.grpc.license.LicenseService/GetLicense',
        () => encodeMessage(GetLicenseResponse, { licenseContent }),
        { anyContext: true, operation: 'AUTHENTICATED', audit: false }
      )
    ]
  }
}
