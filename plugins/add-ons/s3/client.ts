import { readFileSync } from 'node:fs'
import { S3Client } from '@aws-sdk/client-s3'
import { loadConfig, NODE_REGION_CONFIG_FILE_OPTIONS, NODE_REGION_CONFIG_OPTIONS } from '@smithy/core/config'
import { createHttpAgent } from '../../../src/wire/index.js'

/** Most other servers have no regions, and Amazon redirects from this one to the bucket's. */
const DEFAULT_REGION = 'us-east-1'
const AMAZON_HOST = /\.amazonaws\.com(\.cn)?$/

/**
 * Returns a client that takes its credentials, region and endpoint from the environment and the profile, as the AWS CLI does. A request
 * fails if its connection is silent for `silenceMs`. `addressingStyle` overrides the profile's.
 */
export async function createClient(silenceMs: number, addressingStyle?: string): Promise<S3Client> {
  const { region, serviceConfiguredEndpoint } = new S3Client().config
  // Unlike the CLI, the SDK for JavaScript reads neither these variables nor those for proxies.
  const { AWS_CA_BUNDLE: caFile, AWS_DEFAULT_REGION: fallbackRegion } = process.env
  const style = addressingStyle ?? (await addressingStyleOfProfile())
  const endpoint = await serviceConfiguredEndpoint?.()
  const isOtherServer = endpoint !== undefined && !AMAZON_HOST.test(URL.parse(endpoint)?.hostname ?? '')
  // Without a setting, the SDK asks EC2's metadata service, which knows nothing of other servers.
  const findRegion = isOtherServer
    ? loadConfig({ ...NODE_REGION_CONFIG_OPTIONS, default: '' }, NODE_REGION_CONFIG_FILE_OPTIONS)
    : () => region().catch(() => '')
  return new S3Client({
    region: async () => (await findRegion()) || fallbackRegion || DEFAULT_REGION,
    followRegionRedirects: true,
    // A custom endpoint rarely has a host name for each bucket.
    forcePathStyle: style === 'path' || (style !== 'virtual' && endpoint !== undefined),
    // Many of them reject the SDK's own checksums, but all check Content-MD5.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    expectContinueHeader: false,
    // `S3Requests` retries instead, because the SDK does not retry a download that breaks off.
    maxAttempts: 1,
    requestHandler: {
      connectionTimeout: silenceMs,
      socketTimeout: silenceMs,
      httpAgent: createHttpAgent('http:', { keepAlive: true }),
      httpsAgent: createHttpAgent('https:', { keepAlive: true, ...(caFile && { ca: readFileSync(caFile) }) })
    }
  })
}

/** The SDK for JavaScript parses this setting of the CLI, but does not use it. */
function addressingStyleOfProfile(): Promise<string> {
  return loadConfig({
    environmentVariableSelector: () => undefined,
    configFileSelector: profile => profile['s3.addressing_style'],
    default: 'auto'
  })()
}
