/** Classes that are public only for the frameworks and the starter. They may change at any time. */
package io.github.lamportseq.internal;
