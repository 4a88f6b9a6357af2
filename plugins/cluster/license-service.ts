import { GetLicenseResponse } from '../../src/wire/generated/license.js'
import { type GrpcService, unaryMethod } from '../../src/wire/grpc/index.js'
import { encodeMessage } from '../../src/wire/index.js'

/** Tells clients that ask that all features are there. The text is no signed document. */
export function licenseService(): GrpcService {
  const licenseContent = '# This server needs no license, and nothing expires.\nedition=Enterprise\n'
  return {
    methods: [
      unaryMethod(
        '/io.axoniq.axonserver.grpc.license.LicenseService/GetLicense',
        () => encodeMessage(GetLicenseResponse, { licenseContent }),
        { anyContext: true, operation: 'AUTHENTICATED' }
      )
    ]
  }
}
