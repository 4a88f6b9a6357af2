/**
 * Returns the command that starts a Java application from the `framework` project. By default this is `ClusterMain`, whose three clients
 * run continuously and connect to whichever nodes the cluster assigns them.
 */
export function javaApplication(
  classPath: string,
  servers: readonly string[],
  main = 'ClusterMain'
): string[] {
  const light = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx256m']
  return ['java', ...light, '-cp', classPath, `myelin.compat.framework.${main}`, servers.join(',')]
}
