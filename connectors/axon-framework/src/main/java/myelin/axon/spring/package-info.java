/** Configures the connector from the environment of a Spring Boot application, and reports its health. */
package myelin.axon.spring;
