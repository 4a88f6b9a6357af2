export interface TestResponse {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  /** The parsed body, or undefined if it is not JSON. */
  readonly body: unknown
}

export async function call(url: string, method = 'GET', init: RequestInit = {}): Promise<TestResponse> {
  const { status, headers, ...response } = await fetch(url, { method, ...init }).then(async response => ({
    status: response.status,
    headers: response.headers,
    text: await response.text()
  }))
  let body: unknown
  if (/json/.test(headers.get('content-type') ?? '')) body = JSON.parse(response.text)
  return { status, headers, text: response.text, body }
}

export const json = (body: unknown): RequestInit => ({
  headers: { 'Content-Type': 'application/json' },
  body: typeof body === 'string' ? body : JSON.stringify(body)
})

export async function eventually(what: string, isTrue: () => Promise<boolean>): Promise<void> {
  const endMs = Date.now() + 60_000
  while (!(await isTrue())) {
    if (Date.now() > endMs) throw new Error(`timed out waiting until ${what}`)
    await new Promise(resolve => setTimeout(resolve, 20))
  }
}
