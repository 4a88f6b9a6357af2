import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Creates certificates as the scripts of the published examples do: with only a common name. */
const SUBJECT = '/C=NL/ST=Utrecht/L=Utrecht/O=Example'

/** `line` is split at spaces, so absolute paths go into `more`. */
function openssl(cwd: string, line: string, ...more: string[]): void {
  execFileSync('openssl', [...line.split(' '), ...more], { cwd, stdio: 'pipe' })
}

/** Writes `tls.crt` and `tls.key`. */
export function selfSigned(directory: string, host: string): void {
  openssl(
    directory,
    `req -new -newkey rsa:2048 -nodes -keyout tls.key -out tls.csr -subj ${SUBJECT}/CN=${host}`
  )
  openssl(directory, 'x509 -req -days 365 -in tls.csr -signkey tls.key -out tls.crt')
}

export function authority(directory: string, file: string, name: string): void {
  openssl(
    directory,
    `req -new -newkey rsa:2048 -nodes -keyout ${file}.key -out ${file}.csr -subj ${SUBJECT}/CN=${name}`
  )
  // Without this extension, a current OpenSSL makes a version 3 root that may not sign certificates.
  writeFileSync(join(directory, `${file}.ext`), 'basicConstraints=critical,CA:TRUE\n')
  openssl(
    directory,
    `x509 -req -days 365 -in ${file}.csr -signkey ${file}.key -extfile ${file}.ext -out ${file}.crt`
  )
}

/** Writes a key, a certificate and a key store. */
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
