import { JAVA_OPTIONS } from '../../support/java-project.js'

/**
 * Returns the command that starts a Java application from the `framework` project. By default this is `ClusterMain`, whose three clients
 * run continuously and connect to whichever nodes the cluster assigns them.
 */
export function javaApplication(
  classPath: string,
  servers: readonly string[],
  main = 'ClusterMain'
): string[] {
  return [
    'java',
    ...JAVA_OPTIONS,
    '-Xmx256m',
    '-cp',
    classPath,
    `myelin.compat.framework.${main}`,
    servers.join(',')
  ]
}
