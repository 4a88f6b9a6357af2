/**
 * Command that starts an application of three clients from the project `framework`. They work without a pause, and connect to the nodes
 * that the cluster names.
 */
export function javaApplication(
  classPath: string,
  servers: readonly string[],
  main = 'ClusterMain'
): string[] {
  const light = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx256m']
  return ['java', ...light, '-cp', classPath, `myelin.compat.framework.${main}`, servers.join(',')]
}
