import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** As in the scripts of the published examples, certificates identify their host only by common name. */
const SUBJECT = '/C=NL/ST=Utrecht/L=Utrecht/O=Example'

/** Runs openssl. `line` is split at spaces, so pass absolute paths in `more`. */
function openssl(cwd: string, line: string, ...more: string[]): void {
  execFileSync('openssl', [...line.split(' '), ...more], { cwd, stdio: 'pipe' })
}

/** Writes a self-signed certificate to `tls.crt` and its key to `tls.key`. */
export function selfSigned(directory: string, host: string): void {
  openssl(
    directory,
    `req -new -newkey rsa:2048 -nodes -keyout tls.key -out tls.csr -subj ${SUBJECT}/CN=${host}`
  )
  openssl(directory, 'x509 -req -days 365 -in tls.csr -signkey tls.key -out tls.crt')
}

/** Writes the key and the root certificate of a certificate authority. */
export function authority(directory: string, file: string, name: string): void {
  openssl(
    directory,
    `req -new -newkey rsa:2048 -nodes -keyout ${file}.key -out ${file}.csr -subj ${SUBJECT}/CN=${name}`
  )
  // Without this extension, recent OpenSSL versions create a version 3 root that is not allowed to sign certificates.
  writeFileSync(join(directory, `${file}.ext`), 'basicConstraints=critical,CA:TRUE\n')
  openssl(
    directory,
    `x509 -req -days 365 -in ${file}.csr -signkey ${file}.key -extfile ${file}.ext -out ${file}.crt`
  )
}

/** Writes a key, a certificate signed by `ca`, and a PKCS#12 key store. */
export function signed(directory: string, host: string, ca: string, file: string): void {
  openssl(
    directory,
    `req -new -newkey rsa:2048 -nodes -keyout ${file}.key -out ${file}.csr -subj ${SUBJECT}/CN=${host}`
  )
  openssl(
    directory,
    `x509 -req -days 365 -in ${file}.csr -CAcreateserial -out ${file}.crt`,
    '-CA',
    `${ca}.crt`,
    '-CAkey',
    `${ca}.key`
  )
  keyStore(directory, file)
}

export function keyStore(directory: string, file: string): void {
  const names = '-name axonserver -passout pass:axonserver'
  openssl(directory, `pkcs12 -export -inkey ${file}.key -in ${file}.crt ${names} -out ${file}.p12`)
}
