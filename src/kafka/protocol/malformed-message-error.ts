import { KafkatsError, type KafkatsErrorOptions } from '../../base/errors.ts'

/**
 * The bytes of a message contradict its schema: they are too short, have a count or length beyond
 * the frame, or have null in a field that is not nullable. A broker then closes the connection.
 * Kafka: the RuntimeExceptions of its generated readers, InvalidRequestException.
 */
export class MalformedMessageError extends KafkatsError {
  constructor(message: string, options: KafkatsErrorOptions = {}) {
    super('KAFKATS_MALFORMED_MESSAGE', message, options)
  }
}
