/**
 * The error responses of the schema registry, whose codes and phrases are those of Confluent's
 * registry.
 */

/** Confluent's error codes. The first three digits are the HTTP status. */
export const CODES = {
  badRequest: 400,
  unauthenticated: 401,
  forbidden: 40301,
  noRoute: 404,
  noSubject: 40401,
  noVersion: 40402,
  noSchema: 40403,
  subjectIsDeleted: 40404,
  subjectIsLive: 40405,
  versionIsDeleted: 40406,
  versionIsLive: 40407,
  noConfig: 40408,
  noMode: 40409,
  noMethod: 405,
  incompatible: 40901,
  mediaType: 415,
  invalidSchema: 42201,
  invalidVersion: 42202,
  invalidLevel: 42203,
  invalidMode: 42204,
  notPermitted: 42205,
  referenced: 42206,
  invalidSubject: 42208,
  tooLarge: 42209,
  busy: 429,
  internal: 500,
  store: 50001,
} as const

/**
 * The phrases of Confluent's registry with which messages begin, because clients match them. A
 * phrase that names a subject or a version is passed to the constructor instead. Clients compare
 * the whole message of an error with the status 404, so such a message is only Confluent's phrase.
 */
const PHRASES: Partial<Record<keyof typeof CODES, string>> = {
  unauthenticated: 'Unauthorized',
  noMethod: 'HTTP 405 Method Not Allowed',
  mediaType: 'HTTP 415 Unsupported Media Type',
  invalidSchema: 'Invalid schema',
  invalidLevel: 'Invalid compatibility level',
  invalidMode: 'Invalid mode',
  referenced: 'One or more references exist to the schema',
}

/**
 * The length to which messages are shortened. A message may quote a part of a schema, which can be
 * large.
 */
const MAX_MESSAGE_CHARS = 2000

/** Ends a request with an error response. */
export class RegistryError extends Error {
  readonly code: number
  /** An explanation that is sent in a field of its own, because clients compare the message. */
  detail: string | undefined

  constructor(name: keyof typeof CODES, reason: string, phrase = PHRASES[name]) {
    const start = phrase === undefined ? '' : phrase + (phrase.endsWith('.') ? ' ' : ': ')
    super(shortened(start + reason))
    this.code = CODES[name]
  }

  get status(): number {
    return Number(String(this.code).slice(0, 3))
  }
}

export function shortened(message: string): string {
  if (message.length <= MAX_MESSAGE_CHARS) return message
  return `${message.slice(0, MAX_MESSAGE_CHARS / 2)} … ${message.slice(-MAX_MESSAGE_CHARS / 2)}`
}
