const MAX_LENGTH = 249

/**
 * Returns Kafka's message for an invalid topic name, or undefined if the name is valid.
 *
 * Kafka: common/internals/Topic.java, validate
 */
export function topicNameFault(name: string): string | undefined {
  const why = reason(name)
  return why === undefined ? undefined : `Topic name is invalid: ${why}`
}

function reason(name: string): string | undefined {
  if (name === '') return 'the empty string is not allowed'
  if (name === '.' || name === '..') return `'${name}' is not allowed`
  if (name.length > MAX_LENGTH) {
    return `the length of '${name}' is longer than the max allowed length ${MAX_LENGTH}`
  }
  if (!/^[a-zA-Z0-9._-]+$/.test(name)) {
    return `'${name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'`
  }
  return undefined
}

/**
 * The number of characters of an overlong name that a message quotes. Every valid topic name is
 * shorter.
 */
const MAX_QUOTED = 300

/**
 * Shortens a name for a message that is repeated for each partition of a request. A name of 32 KB
 * would otherwise make a response of 800 MB.
 */
export function shortenedName(name: string): string {
  return name.length > MAX_QUOTED ? `${name.slice(0, MAX_QUOTED)}...` : name
}
