import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import type { ErrorName } from '../../../src/base/error-codes.ts'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { ProtocolReader } from '../../../src/kafka/protocol/reader.ts'
import type { Broker, FailableApi } from '../../../src/server/index.ts'
import { ERROR_RESPONSES } from '../../../src/server/interceptors/error-responses/index.ts'
import { GOLDEN_FILE } from '../protocol/golden.ts'
import { protocolMessages } from '../protocol/messages.ts'
import { connected } from './served.ts'

export const FAILABLE_APIS = Object.keys(ERROR_RESPONSES) as FailableApi[]

const messages = await protocolMessages()
const golden = readFileSync(GOLDEN_FILE, 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line) as [name: string, version: number, base64: string])

const messageOf = (name: string): Message<unknown> => messages.get(name) ?? expect.fail(name)

/** Requests that Kafka's own classes wrote, in base64: one of each served version, with something in every list. */
export function goldenRequests(api: FailableApi): ReadonlyMap<number, string> {
  return new Map(
    golden
      .filter(([name, version]) => name === `${api}Request` && version <= APIS[api].advertised[1])
      .map(([, version, base64]) => [version, base64]),
  )
}

export function decoded(name: string, version: number, base64 = ''): object {
  return messageOf(name).read(new ProtocolReader(Buffer.from(base64, 'base64')), version) as object
}

/** Sends a golden request with some `fields` replaced, and returns its response with the error injected. */
export async function responseTo(
  broker: Broker,
  [api, version]: readonly [FailableApi, number],
  error: ErrorName | undefined,
  fields: object = {},
): Promise<object> {
  const interception = broker.intercept(api, () => error && { error })
  const pair = { request: messageOf(`${api}Request`), response: messageOf(`${api}Response`) }
  const request = decoded(`${api}Request`, version, goldenRequests(api).get(version))
  // A random session would be unknown to the broker.
  const body = { ...request, sessionId: 0, sessionEpoch: -1, ...fields }
  const response = await (await connected(broker)).call(pair, version, body)
  interception.remove()
  return response as object
}

/** The error codes of a response other than 0, each once and with its path, such as `topics.errorCode=3`. */
export function errorsIn(value: unknown): string[] {
  if (Array.isArray(value)) return [...new Set(value.flatMap(errorsIn))]
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, field]) =>
    /errorCode$/i.test(name) && field !== 0
      ? [`${name}=${String(field)}`]
      : errorsIn(field).map((path) => `${name}.${path}`),
  )
}
