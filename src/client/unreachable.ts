import { BrokerUnreachableError, KafkatsError } from '../errors.ts'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'
import { systemErrorReason } from '../platform/system-errors.ts'
import { refusal } from './refusal.ts'

/** The chain of causes of a library error, the error itself first. */
function* causesOf(error: unknown): Generator<Error, void, void> {
  if (!(error instanceof Error)) return
  yield error
  if (error instanceof AggregateError) for (const each of error.errors) yield* causesOf(each)
  yield* causesOf(error.cause)
}

/** The name of the error that a broker answered with. */
function brokerError(error: unknown): string | undefined {
  for (const cause of causesOf(error)) {
    if ('apiId' in cause && typeof cause.apiId === 'string') return cause.apiId
  }
  return undefined
}

/** Whether a node took the connection and closed it without an answer, as the client library tells it. */
export function isClosedAtOnce(error: unknown): boolean {
  return [...causesOf(error)].some(({ message }) => message === 'Connection closed')
}

/** Why an address gave no answer, from an error of the client library or of decoding. Only an address that the user gave gets a hint. */
export function unreachable(
  address: string,
  error: unknown,
  origin: 'bootstrap' | 'node' = 'bootstrap',
): KafkatsError {
  if (error instanceof MalformedMessageError) {
    const message = `${address} gives an answer that cannot be read: ${error.message}`
    return new BrokerUnreachableError(message, { cause: error })
  }
  if (error instanceof KafkatsError) return error
  const reasons = [...causesOf(error)].map(systemErrorReason)
  const reason = reasons.filter((text) => text !== '').at(-1) ?? String(error)
  const name = brokerError(error)
  if (name !== undefined) {
    return refusal(name, `${address} rejected the login: ${reason}`, { cause: error })
  }
  return new BrokerUnreachableError(`${address} does not answer: ${reason}`, {
    cause: error,
    ...(origin === 'bootstrap' && {
      hint: 'give --bootstrap-server the address of a running broker, HOST:PORT',
    }),
  })
}
