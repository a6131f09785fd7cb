/**
 * The maximum number of partitions of a new topic. Kafka's controller creates no more in one
 * request. Each partition takes memory and a directory, so a mistyped count would exhaust both.
 */
export const MAX_NEW_PARTITIONS = 10_000
