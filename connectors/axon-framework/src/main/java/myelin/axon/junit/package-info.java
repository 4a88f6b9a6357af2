/** Tests an application against a real node, with JUnit Jupiter. */
package myelin.axon.junit;
