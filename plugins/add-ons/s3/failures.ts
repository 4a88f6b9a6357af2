/** What the SDK and Node.js may add to an error. */
interface RequestError extends Error {
  readonly code?: unknown
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: boolean }
}

/** Errors with a status of 4xx that another attempt may not have. */
const TRANSIENT_ERRORS = [
  'BadDigest',
  'InvalidDigest',
  'IncompleteBody',
  'RequestTimeout',
  'OperationAborted'
]
const TRANSIENT_STATUSES = [408, 429]

/**
 * Says why a request failed and what to do, and whether to retry it. The messages of servers and of credential providers are left out,
 * because they can quote keys and tokens.
 */
export function classify(error: unknown, isUpload: boolean): { reason: string; isTransient: boolean } {
  const {
    name,
    message,
    code,
    $metadata: { httpStatusCode: status = 0, clockSkewCorrected = false } = {}
  } = error as RequestError
  if (name.endsWith('ProviderError'))
    return {
      reason:
        'no AWS credentials could be obtained. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the profile or role',
      // The service that issues them may have timed out.
      isTransient: true
    }
  if (name === 'TimeoutError' && status === 0)
    return {
      reason: 'the server is too slow, or has dropped the connection. Check it and the network',
      isTransient: true
    }
  const isNetworkError = typeof code === 'string' || (name === 'Error' && status === 0)
  if (status < 300)
    return {
      reason: `${isNetworkError ? message || code : 'the request or its response was invalid'}. Check the network, AWS_ENDPOINT_URL${code === 'ENOTFOUND' ? ' and myelin.s3.addressing-style' : ' and AWS_CA_BUNDLE'}`,
      isTransient: true
    }
  return {
    reason: `the server answered ${status} ${name}. ${adviceFor(status, isUpload)}`,
    isTransient:
      status >= 500 ||
      TRANSIENT_STATUSES.includes(status) ||
      TRANSIENT_ERRORS.includes(name) ||
      clockSkewCorrected
  }
}

function adviceFor(status: number, isUpload: boolean): string {
  if (status >= 500) return 'Check that it is healthy and has free space'
  const general =
    "Check the bucket's name, region and quota, the credentials and their permissions, and myelin.s3.addressing-style"
  // A policy that demands encryption answers like a missing permission.
  return isUpload && (status === 403 || status === 400)
    ? `If the bucket demands server-side encryption, check myelin.s3.server-side-encryption and myelin.s3.kms-key-id. ${general}`
    : general
}
