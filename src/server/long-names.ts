/**
 * Of a name that the broker keeps for a client. Kafka allows 32,767 bytes: thousands of such take gigabytes, and V8 hashes a string
 * above 16,383 characters by its length alone, so that each look into a map compares them all.
 */
export const MAX_NAME_LENGTH = 1024

/** Whether the broker refuses to keep it. */
export function isLongName(name: string | null): boolean {
  return name !== null && name.length > MAX_NAME_LENGTH
}

/** Of the topics of one member together, which are hashed in one step. It is three times what a coordinator's batch holds by default. */
export const MAX_SUBSCRIPTION_LENGTH = 3 * 1024 * 1024

/** Whether a consumer group refuses them. */
export function isLongSubscription(topics: readonly string[]): boolean {
  return topics.reduce((sum, { length }) => sum + length, 0) > MAX_SUBSCRIPTION_LENGTH
}

/** What a request keeps of a name while it waits. A long one stays long, and so differs from all that the broker knows. */
export function keptName(name: string): string {
  // A slice would keep the whole.
  return isLongName(name) ? Buffer.from(name.slice(0, MAX_NAME_LENGTH + 1)).toString() : name
}

/** Whether V8 takes two bytes for each of its characters. */
export function isWide(name: string): boolean {
  return /[\u0100-\uffff]/.test(name)
}
