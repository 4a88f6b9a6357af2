import { isOff, type Outcome, type Protection, refuse, type Setting, warn } from './rule.js'

export const ENABLE_ACCESS_CONTROL = 'Set axoniq.axonserver.accesscontrol.enabled=true'

/** For a login that this server does not have. With access control, nobody gets in who could not before. */
export function missingLogin({ hasAccessControl }: Protection): Outcome {
  return hasAccessControl
    ? warn(
        'asks for a kind of login that this server does not have. Only registered users and applications can log in'
      )
    : refuse(
        `asks for a kind of login that this server does not have, and access control is off, so everybody would get in. ${ENABLE_ACCESS_CONTROL}, and register users with myelin register-user`
      )
}

export function missingEncryption({ value }: Setting): Outcome | undefined {
  if (isOff(value)) return undefined
  return refuse(
    'asks for encryption that this server does not have: data is stored unencrypted. Encrypt the volumes, and remove this property'
  )
}
