/**
 * Limits the length of client-supplied names, such as group and topic names, that the broker keeps
 * in memory.
 */

/**
 * The maximum length of a name that the broker keeps for a client, in characters.
 *
 * Kafka allows 32,767 bytes, but thousands of such names take gigabytes. V8 also hashes a string of
 * more than 16,383 characters by its length alone, so that every map lookup would compare them all.
 */
export const MAX_NAME_LENGTH = 1024

/** Whether a name is too long for the broker to keep. */
export function isLongName(name: string | null): boolean {
  return name !== null && name.length > MAX_NAME_LENGTH
}

/**
 * The maximum total length of the topic names that one group member subscribes to. The names are
 * hashed in one step, without yielding to the event loop. The limit is three times the default size
 * of a coordinator's batch.
 */
export const MAX_SUBSCRIPTION_LENGTH = 3 * 1024 * 1024

/** Whether a subscription is too long for a consumer group to accept. */
export function isLongSubscription(topics: readonly string[]): boolean {
  return topics.reduce((sum, { length }) => sum + length, 0) > MAX_SUBSCRIPTION_LENGTH
}

/**
 * Shortens a name that a waiting request keeps in memory. An overlong name stays one character
 * above the limit, so that it matches no name that the broker knows.
 */
export function truncateLongName(name: string): string {
  // The characters are copied, because a V8 slice would keep the whole string alive.
  return isLongName(name) ? Buffer.from(name.slice(0, MAX_NAME_LENGTH + 1)).toString() : name
}

/** Whether V8 stores the string with two bytes per character. */
export function isTwoByteString(name: string): boolean {
  return /[\u0100-\uffff]/.test(name)
}
