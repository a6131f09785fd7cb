import { ADMIN_ERRORS } from './admin.ts'
import type { ErrorResponse } from './failure.ts'
import { GROUP_ERRORS } from './groups.ts'
import { PARTITION_ERRORS } from './partitions.ts'
import { SECURITY_ERRORS } from './security.ts'
import { TOPIC_ERRORS } from './topics.ts'
import { TRANSACTION_ERRORS } from './transactions.ts'

/**
 * The builders of the responses with which a test's interceptor fails a request, by API. If a
 * response has error codes at several levels, the error is put at the level where Kafka reports it
 * when it really occurs, because clients look for it only there.
 *
 * Kafka: common/requests/…Request.java, getErrorResponse; core/server/KafkaApis.scala
 */
export const ERROR_RESPONSES = {
  ...PARTITION_ERRORS,
  ...TOPIC_ERRORS,
  ...GROUP_ERRORS,
  ...TRANSACTION_ERRORS,
  ...ADMIN_ERRORS,
  ...SECURITY_ERRORS,
}

/** The APIs whose requests can be answered with a chosen error. */
export type FailableApi = keyof typeof ERROR_RESPONSES

/** The request body of such an API. */
export type RequestOf<A extends FailableApi> =
  (typeof ERROR_RESPONSES)[A] extends ErrorResponse<infer Request> ? Request : never

export function isFailable(api: string): api is FailableApi {
  return Object.hasOwn(ERROR_RESPONSES, api)
}
