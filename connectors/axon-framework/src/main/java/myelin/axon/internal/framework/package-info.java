/**
 * Everything that differs between versions of Axon Framework (ADR 75). The other packages use only what is binary
 * compatible from 5.0.1 on.
 */
package myelin.axon.internal.framework;
