/**
 * The most partitions with which a topic is created. Kafka's controller creates no more in one request, and each takes memory and
 * a directory, so a mistyped count would exhaust both.
 */
export const MAX_NEW_PARTITIONS = 10_000
