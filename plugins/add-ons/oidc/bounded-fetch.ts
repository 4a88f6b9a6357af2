const RESPONSE_BYTES_MAX = 1024 * 1024

/** Sends a request to the provider. It follows no redirect, reads at most 1 MiB, and uses plain HTTP only if the issuer does. */
export async function boundedFetch(issuer: string, url: string, init: RequestInit): Promise<Response> {
  try {
    if (!['https:', new URL(issuer).protocol].includes(new URL(url).protocol))
      throw new Error('the URL must use https')
    const { body, status, headers } = await fetch(url, { ...init, redirect: 'manual' })
    const chunks: Uint8Array[] = []
    let bytes = 0
    for await (const chunk of body ?? []) {
      bytes += chunk.length
      if (bytes > RESPONSE_BYTES_MAX) throw new Error('the response is larger than 1 MiB')
      chunks.push(chunk)
    }
    return new Response(body && Buffer.concat(chunks), { status, headers })
  } catch (error) {
    throw new Error(`The request to ${url} failed: ${reasonOf(error)}`)
  }
}

/** Returns the message of the error's cause if it has one, because `fetch` and `openid-client` wrap errors in vague ones. */
export function reasonOf(error: unknown): string {
  // Its message quotes the response, which may hold a token.
  if (error instanceof SyntaxError) return 'The response is not JSON'
  const { message, cause, code } = error as NodeJS.ErrnoException
  return cause instanceof Error ? reasonOf(cause) : message || String(code)
}
