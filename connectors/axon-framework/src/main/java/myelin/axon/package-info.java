/**
 * Runs an Axon Framework 5 application on Myelin.
 *
 * <p>The framework finds the connector on the class path, so an application needs no code to connect. It can
 * inject {@link myelin.axon.Deadlines} and {@link myelin.axon.Myelin}. The packages below {@code
 * myelin.axon.internal} are not API, and change without notice.
 */
package myelin.axon;
