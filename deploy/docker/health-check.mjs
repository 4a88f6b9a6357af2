// Exits with 0 if the node in this container can take callers. HEALTH_URL names another port, path or scheme.
const url =
  process.env.HEALTH_URL ?? `http://localhost:${process.env.SERVER_PORT ?? 8024}/actuator/health/readiness`
const { get } = await import(url.startsWith('https:') ? 'node:https' : 'node:http')

// The certificate is not made for localhost, and the request carries no secret.
get(url, { rejectUnauthorized: false }, ({ statusCode }) => {
  process.stdout.write(`${url}: ${statusCode}\n`)
  process.exit(statusCode === 200 ? 0 : 1)
}).on('error', error => {
  process.stdout.write(
    `${url}: ${error.code}. If the HTTP port has TLS, another number or a context path, set HEALTH_URL\n`
  )
  process.exit(1)
})
